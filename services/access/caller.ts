/** The program or person behind a call. A call without credentials has NO_NAME, as every call has where none are asked for. */
export interface Caller {
  /**
   * One string in one spelling, such as "spiffe://acme.example/ns/ci/sa/build", "dns:web.example", "cn:alice",
   * "jwt:corp/42" or "token:backup". Empty for a caller without a name. Journals, locks and restores keep it.
   */
  readonly identity: string;
  /** Without repetition, such as "corp/web", "ops" or "spiffe://acme.example/ns/ci". Some may be `doubtful`. */
  readonly groups: readonly string[];
}

export const NO_NAME: Caller = { identity: "", groups: [] };

/**
 * Marks a group in which the caller may be. It never gives a right, and takes away what it would take from a member. With
 * the name of an issuer and a slash alone, it stands for each group of that issuer.
 */
export const doubtful = (group: string): string => `?${group}`;
export const isDoubtful = (group: string): boolean => group.startsWith("?");

export const mayStandFor = (doubt: string, group: string): boolean =>
  doubt === doubtful(group) || doubt === doubtful(group.slice(0, group.indexOf("/") + 1));
