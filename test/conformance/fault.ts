import { z } from "zod";

/** An error that is sent instead of the server's own answer, with the code names of gRPC. */
export const statusSchema = z.strictObject({
  code: z.string(),
  message: z.string().default("planted"),
  /** The reason in the ErrorInfo. Without it the error has no details. */
  reason: z.string().optional(),
  domain: z.string().default("safefile"),
  metadata: z.record(z.string(), z.string()).default({}),
  retryAfterMs: z.number().optional(),
  /** Puts bytes into `grpc-status-details-bin` that are no Status. */
  garbage: z.boolean().default(false),
});
export type SaidStatus = z.infer<typeof statusSchema>;

/**
 * A way in which a server or the network misbehaves. Some cases use faults to test how a client reacts. The plants of a
 * case are faults under which it must fail.
 */
export const faultSchema = z.strictObject({
  /** The RPC, for example WriteFile. */
  on: z.string(),
  /** How many calls of this RPC pass unchanged before the fault begins. */
  skip: z.number().default(0),
  /** How many calls the fault affects. Default: all. */
  times: z.number().default(Number.MAX_SAFE_INTEGER),
  /** Spares the calls whose request lacks `follow`. They still count for `skip` and `times`. */
  onlyFollowing: z.boolean().optional(),
  /** The version that the answer names, in place of that of the replica. An empty one leaves the header out. */
  version: z.string().optional(),
  /** Waits before anything is passed on. */
  delayMs: z.number().optional(),
  /** Neither passes the call on nor answers it. */
  isHeld: z.boolean().optional(),
  /** Waits before each message of the answer. */
  answerDelayMs: z.number().optional(),
  /** Answers with this error; the server never sees the call. */
  refuse: statusSchema.optional(),
  /** Lets the server make the change, and answers with this error instead. */
  lose: statusSchema.optional(),
  /** Breaks the connection once this many bytes of messages have passed, in both directions together. */
  breakAfterBytes: z.number().optional(),
  /** Passes on this many messages of the answer, and no more. When the server has ended it, it is UNAVAILABLE. */
  failAfterMessages: z.number().optional(),
  /** With `failAfterMessages`: resets the stream instead, as a proxy that has lost its replica. */
  reset: z.boolean().optional(),
  /** Answers with this status of HTTP and a page, as a proxy; the server never sees the call. */
  httpStatus: z.number().optional(),
  /** Ends the requests in order after this many messages, as a proxy may when its client cancels. */
  endAfterMessages: z.number().optional(),
  /** Breaks the connection instead of passing on the answer. */
  breakInsteadOfAnswer: z.boolean().optional(),
  /** Sets fields in the messages of the answer, by dotted JSON names. A field that a message lacks is not added. */
  set: z.record(z.string(), z.unknown()).optional(),
  /** Leaves out messages of the answer that have this field. */
  drop: z.string().optional(),
  /** Sends a gap in place of each change of a watch. */
  gaps: z.boolean().optional(),
  /** Sends messages that have this field twice. */
  repeat: z.string().optional(),
  /** Changes an error of the server: the texts of its ErrorInfo, where an empty text removes the key. */
  restate: z
    .strictObject({
      code: z.string().optional(),
      reason: z.string().optional(),
      metadata: z.record(z.string(), z.string()).default({}),
      /** Leaves out details whose type ends in this text. */
      without: z.string().optional(),
    })
    .optional(),
});
export type Fault = z.infer<typeof faultSchema>;
