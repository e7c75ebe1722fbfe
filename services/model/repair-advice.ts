/** Ends the message of a start that damage below `.safefile/` of `root` has stopped. */
export function repairAdvice(root: string): string {
  const word = /^[\w./:@%+=,][\w./:@%+=,-]*$/.test(root) ? root : `'${root.replaceAll("'", "'\\''")}'`;
  return `Delete nothing below .safefile. Stop all replicas and run \`safefile-server repair ${word}\`; with --dry-run it only says what it would do.`;
}
