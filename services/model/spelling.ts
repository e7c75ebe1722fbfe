/** The client library sends local trees by the same rules. */
export * from "@safefile/client/internal/paths/spelling";
