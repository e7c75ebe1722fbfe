/** The stable reason of an error. */
export const reasonOf = (error: unknown): string => String((error as { reason?: unknown } | undefined)?.reason);
