let recent: { readonly raw: Buffer; readonly keyAt: (index: number) => string } | undefined;

/**
 * Remembers the keys that `read` decodes from a block, until another block is searched. A batch makes all its searches
 * of one block in a row, and most probes of those binary searches meet the same few keys.
 */
export function recentKeysOf(raw: Buffer, read: (index: number) => string): (index: number) => string {
  if (recent?.raw !== raw) {
    const keys: string[] = [];
    const keyAt = (index: number): string => {
      keys[index] ??= read(index);
      return keys[index];
    };
    recent = { raw, keyAt };
  }
  return recent.keyAt;
}
