import type { DurabilityError } from "../../services/volume/volume.js";

/** Disturbs the calls of one replica, as the seed decides. */
export interface Interference {
  /** Called before each call. Waits for its turn, and may throw so that the call is not made. */
  turn(call: string, name: string): Promise<void>;
  /** Whether this flush fails. */
  failsFlush(name: string): boolean;
  /** Whether the reply to this change of a name is lost, so that the client sends it again. */
  losesReply(call: string): boolean;
  /** Whether the kernel refuses this second name for a live file that moves. */
  refusesLink?(): boolean;
  /**
   * Whether this listing takes two steps. Then it may miss a name that changes meanwhile, or show both ends of a
   * rename.
   */
  splitsListing?(name: string): boolean;
  /**
   * The errno for a call on an open file that another host has replaced or removed. Without this, the file stays
   * usable.
   */
  dropsOpenFile?(): string;
  /** Called after a failed flush, when nothing more may be acknowledged. */
  onDurabilityError(error: DurabilityError): void;
}

export const UNDISTURBED: Interference = {
  turn: async () => undefined,
  failsFlush: () => false,
  losesReply: () => false,
  onDurabilityError: () => undefined,
};

/** The failure of a call on an open file that the server has dropped. */
export class DroppedError extends Error {
  constructor(
    readonly code: string,
    what: string,
  ) {
    super(`${code}: ${what}`);
  }
}
