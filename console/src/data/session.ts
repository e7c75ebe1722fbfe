import { createContext } from "preact";
import { useContext } from "preact/hooks";
import { admin } from "./api.js";

/** Who uses the console. Its rights only choose what is offered: the replica decides each call. */
export interface Session {
  /** Empty for a caller without a name. */
  readonly identity: string;
  readonly volume: string;
  readonly version: string;
  /** The topmost ones. */
  readonly readablePaths: readonly string[];
  readonly mayAdminister: boolean;
  readonly hasMirror: boolean;
  /** Why the replica has not answered the last question about the session. Nothing on a page is live then. */
  readonly error?: unknown;
}

export async function readSession(signal: AbortSignal): Promise<Session> {
  let headers = new Headers();
  const onHeader = (received: Headers): void => {
    headers = received;
  };
  const answer = await admin.getVersion({}, { signal, onHeader });
  const identity = decodeURIComponent(headers.get("safefile-identity") ?? "");
  return { ...answer, identity, volume: headers.get("safefile-volume") ?? "" };
}

export const SessionContext = createContext<Session | undefined>(undefined);

export const useSession = (): Session => useContext(SessionContext)!;
