/** The locks of the enclosing `lock --run` commands, inherited through SAFEFILE_LOCK_SCOPE. */
export interface LockScope {
  readonly session: string;
  /** The innermost first. */
  readonly lockIds: readonly string[];
}

export const scopeText = (address: string, { session, lockIds }: LockScope): string =>
  [session, lockIds.join(), address].join(" ");

/**
 * Reads the enclosing locks from the environment. Returns undefined outside of `lock --run`, or if the locks belong to
 * a service at another address, or if a script has unset or replaced SAFEFILE_LOCK_ID.
 */
export function lockScopeOf(env: Readonly<Record<string, string | undefined>>, address: string): LockScope | undefined {
  const [session = "", ids = "", ...rest] = (env.SAFEFILE_LOCK_SCOPE ?? "").split(" ");
  const lockIds = ids.split(",");
  return rest.join(" ") === address && lockIds[0] === env.SAFEFILE_LOCK_ID ? { session, lockIds } : undefined;
}
