import type { Caller } from "../../access/caller.js";
import type { Callers, Credentials } from "../../access/callers.js";
import type { Policies } from "../../access/policy-set.js";
import type { RpcRow } from "../../access/rpc-table.js";
import { CredentialsEndedError, SafeOperationError } from "../../errors/index.js";
import type { Rights } from "./rights.js";

/** Ends a call, or one of its changes, for a reason. */
type Stop = (reason: unknown) => void;

/** How long a call may outlast its credentials. Nothing revokes a single JWT, so a stolen one must end some time. */
const OUTLASTING_MS_MAX = 86_400_000;

/** Returns the function that authenticates a running call again. `beganMs` is a time before its first check. */
export function identifying(
  callers: Callers,
  credentials: Credentials,
  { outlastsExpiry }: Pick<RpcRow, "outlastsExpiry">,
  beganMs: number,
) {
  const graceMs = outlastsExpiry ? OUTLASTING_MS_MAX : 0;
  return () => callers.callerOf(credentials, undefined, Math.max(beganMs, Date.now() - graceMs));
}

/**
 * Reauthorizes a call while it runs. A call has one or more *parts*, each with its own rights: the call itself, and
 * each write of a WriteFiles stream. Expired or revoked credentials stop all parts. A change of policies or groups
 * stops only the parts that are no longer allowed.
 */
export class Reauthorization {
  private readonly parts = new Map<Rights, Stop>();
  private policiesVersion: number | undefined;
  private verifying: Promise<void> | undefined;
  /** The error that ends the call, once its credentials are no longer valid. */
  private ending: unknown;

  constructor(
    private caller: Caller,
    /** Authenticates the call's original credentials again. Undefined if the server authenticates nobody. */
    private readonly identify: (() => Caller | Promise<Caller>) | undefined,
    private readonly policies: Policies | undefined,
  ) {
    this.policiesVersion = policies?.version;
  }

  /**
   * Registers a part of the call. `stop` is called if `rights` are revoked before `release`. Throws if the credentials
   * are already invalid.
   */
  hold(rights: Rights, stop: Stop): void {
    if (this.ending !== undefined) throw this.ending;
    this.parts.set(rights, stop);
  }

  release(rights: Rights): void {
    this.parts.delete(rights);
  }

  /**
   * Reauthorizes the call, and stops the parts that are no longer allowed. Never throws. It is synchronous, unless the
   * signature of the credentials must be verified again; then it returns a promise.
   */
  check(): Promise<void> | undefined {
    if (this.ending !== undefined || this.verifying) return this.verifying;
    try {
      const caller = this.identify?.() ?? this.caller;
      if (caller instanceof Promise)
        this.verifying = caller
          .then((verified) => this.confirm(verified))
          .catch((error: unknown) => this.end(error))
          .finally(() => {
            this.verifying = undefined;
          });
      else this.confirm(caller);
    } catch (error) {
      this.end(error);
    }
    return this.verifying;
  }

  private confirm(caller: Caller): void {
    if (caller.identity !== this.caller.identity) throw new CredentialsEndedError("unknown");
    if (this.policies?.version === this.policiesVersion && haveSameGroups(caller, this.caller)) return;
    this.caller = caller;
    this.policiesVersion = this.policies?.version;
    for (const [rights, stop] of this.parts) {
      const withdraw = (error: unknown) => this.parts.delete(rights) && stop(error);
      try {
        rights.confirm(caller);
        rights.confirmSeries()?.catch(withdraw);
      } catch (error) {
        withdraw(error);
      }
    }
  }

  private end(error: unknown): void {
    const isRefused = error instanceof SafeOperationError && error.status === "UNAUTHENTICATED";
    this.ending = isRefused ? new CredentialsEndedError(error.metadata.problem) : error;
    for (const stop of this.parts.values()) stop(this.ending);
    this.parts.clear();
  }
}

const haveSameGroups = ({ groups: left }: Caller, { groups: right }: Caller): boolean =>
  left === right || (left.length === right.length && left.every((group, at) => group === right[at]));
