/** A number of bytes for a message, such as "1.5 MiB". */
export function sizeText(sizeBytes: number): string {
  const power = Math.min(4, Math.floor(Math.log2(Math.max(1, sizeBytes)) / 10));
  return power === 0 ? `${sizeBytes} B` : `${(sizeBytes / 1024 ** power).toFixed(1)} ${" KMGT"[power]}iB`;
}
