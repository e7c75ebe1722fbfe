import { passing } from "../../config/refused-start.js";

/** grpc-js gives the cause of a failed bind only as text. These may pass, as while the network comes up. */
const PASSING = /EADDRINUSE|EADDRNOTAVAIL|EMFILE|ENFILE|Name resolution failed|No addresses resolved/;

/** The address to listen on cannot be used; the message says why. */
export class ListenError extends Error {
  constructor(address: string, cause: Error) {
    const isTaken = cause.message.includes("EADDRINUSE");
    super(isTaken ? `another program listens on ${address}` : `${address}: ${cause.message}`, { cause });
    if (PASSING.test(cause.message)) passing(this);
  }
}
