import type { DescMethod } from "@bufbuild/protobuf";
import type { Caller } from "../../access/caller.js";
import type { LimitOf } from "../../access/quotas.js";
import { RPC_TABLE, type RpcName } from "../../access/rpc-table.js";
import { Shares } from "../../access/shares.js";
import type { Rights } from "./rights.js";

/**
 * The names of those quotas in `QUOTAS` that apply to specific RPCs. A quota limits concurrent calls, and each call
 * takes one *slot* of it.
 */
type RpcQuota = (typeof RPC_TABLE)[RpcName]["quotas"][number];
export type CallQuotaLimits = LimitOf<RpcQuota | "newStreams">;

/** The quota slots that one call holds until it ends. */
export interface CallHoldings extends Disposable {
  /**
   * Takes the slots of the RPC's quotas, if the call is authorized. A stream is authorized only once its messages
   * arrive. Until then it holds a slot of the quota `newStreams` instead.
   */
  take(rights: Rights): void;
  readonly isTaken: boolean;
}

/** Charges each call to the quotas of its RPC. */
export class CallQuotas {
  private readonly newStreams: Shares<"newStreams">;
  private readonly ofRpcs = new Map<string, readonly Shares[]>();

  constructor(limits: CallQuotaLimits) {
    this.newStreams = new Shares("newStreams", limits);
    const shares: Partial<Record<RpcQuota, Shares>> = {};
    for (const [rpc, { quotas }] of Object.entries(RPC_TABLE))
      this.ofRpcs.set(
        rpc,
        quotas.map((name) => (shares[name] ??= new Shares(name, limits))),
      );
  }

  /**
   * Called when a call arrives. Throws if the caller already holds as many slots as one identity may, so that a flood
   * of calls is rejected before their requests are decoded. The slots are taken later, by `take` on the result.
   */
  enter(caller: Caller, method: DescMethod): CallHoldings {
    const quotas = this.ofRpcs.get(method.name)!;
    for (const each of quotas) each.checkShare(caller.identity);
    const held: Disposable[] = [];
    const release = (): void => {
      for (const each of held.splice(0)) each[Symbol.dispose]();
    };
    const holdings = {
      isTaken: false,
      take: (rights: Rights): void => {
        if (holdings.isTaken || (held.length > 0 && !rights.wereAsked)) return;
        release();
        holdings.isTaken = rights.wereAsked;
        if (!rights.wereAsked) held.push(this.newStreams.take(caller));
        else for (const each of quotas) held.push(each.take(rights.permit(caller)));
      },
      [Symbol.dispose]: () => {
        // Disable `take`. A message that arrives after the call has ended would otherwise take slots that are never
        // released.
        holdings.isTaken = true;
        release();
      },
    };
    return holdings;
  }
}
