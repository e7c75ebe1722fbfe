/**
 * The program or person behind a call. An anonymous caller is `NO_NAME`; without authentication, every caller is
 * anonymous.
 */
export interface Caller {
  /**
   * The canonical name, such as "spiffe://acme.example/ns/ci/sa/build", "dns:web.example", "cn:alice", "jwt:corp/42" or
   * "token:backup". Empty for an anonymous caller. Journals, locks and restores store it.
   */
  readonly identity: string;
  /**
   * The caller's groups, without duplicates, such as "corp/web", "ops" or "spiffe://acme.example/ns/ci". A leading "?"
   * means that the membership is uncertain; see `doubtful` below.
   */
  readonly groups: readonly string[];
}

export const NO_NAME: Caller = { identity: "", groups: [] };

/**
 * Marks a group whose membership is uncertain. Such a group grants the caller nothing, but rules that deny something to
 * its members apply. `doubtful("corp/")` stands for every group of the issuer `corp`.
 */
export const doubtful = (group: string): string => `?${group}`;
export const isDoubtful = (group: string): boolean => group.startsWith("?");

export const mayStandFor = (doubt: string, group: string): boolean =>
  doubt === doubtful(group) || doubt === doubtful(group.slice(0, group.indexOf("/") + 1));
