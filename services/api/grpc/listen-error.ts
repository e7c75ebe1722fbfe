/** The address to listen on cannot be used; the message says why. */
export class ListenError extends Error {
  constructor(address: string, cause: Error) {
    const isTaken = cause.message.includes("EADDRINUSE");
    super(isTaken ? `another program listens on ${address}` : `${address}: ${cause.message}`, { cause });
  }
}
