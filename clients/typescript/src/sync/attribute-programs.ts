/**
 * Reads ACLs and extended attributes through external programs, because Node cannot. All strings are Latin-1, one
 * character for each byte.
 */

import { spawn } from "node:child_process";

/** What xargs exits with when it cannot run its program. */
const NOT_RUN = [126, 127];
const ESCAPES: Readonly<Record<string, string>> = { a: "\x07", b: "\b", f: "\f", n: "\n", r: "\r", t: "\t", v: "\v" };
/** The numbers of llistxattr(2) and lgetxattr(2). */
const SYSTEM_CALLS: Readonly<Record<string, string>> = { x64: "195, 192", arm64: "12, 9" };

/**
 * A Perl substitute for getfattr, with the same output. Most hosts lack getfattr; Debian and Ubuntu always have Perl.
 */
const perlScript = (calls: string, pattern: string, withValues: boolean): string => String.raw`
  my ($list, $get, $buffer) = (${calls}, "\0" x 65536);
  sub escaped { $_[0] =~ s/([\n\r\\=])/sprintf("\\%03o", ord $1)/ger }
  for my $path (@ARGV) {
    my $size = syscall($list, $path, $buffer, 65536);
    next if $size <= 0;
    my @names = grep { m'${pattern}' } split(/\0/, substr($buffer, 0, $size)) or next;
    print "# file: ", escaped($path), "\n";
    for my $name (@names) {
      $size = ${withValues ? "syscall($get, $path, $name, $buffer, 65536)" : -1};
      print escaped($name), $size < 0 ? "" : "=0x" . unpack("H*", substr($buffer, 0, $size)), "\n";
    }
    print "\n";
  }`;

/**
 * Lists, for each path, the extended attributes whose names match `pattern`. Each attribute is one line: `NAME`, or
 * `NAME=0xVALUE` if `withValues` is set. Symbolic links are not followed. Returns undefined if neither getfattr nor
 * Perl is usable.
 */
export async function xattrLinesOf(
  paths: readonly string[],
  pattern: string,
  withValues: boolean,
  signal: AbortSignal,
) {
  const getfattr = ["getfattr", "--absolute-names", "-hm", pattern, ...(withValues ? ["-de", "hex"] : [])];
  const calls = SYSTEM_CALLS[process.arch];
  const output =
    (await outputOf(getfattr, paths, signal)) ??
    (calls && (await outputOf(["perl", "-e", perlScript(calls, pattern, withValues)], paths, signal)));
  return output === undefined ? undefined : blocksIn(output);
}

/**
 * Maps each path that has a POSIX ACL to the ACL's text. If getfacl is missing, `ls` is used instead. That shows only
 * which paths have an ACL, so the text is then undefined.
 */
export async function aclsOf(paths: readonly string[], signal: AbortSignal): Promise<Map<string, string | undefined>> {
  const output = await outputOf(["getfacl", "-spnE"], paths, signal);
  if (output !== undefined) return blocksIn(output);
  const listing = (await outputOf(["ls", "-dnLUQ"], paths, signal)) ?? "";
  return new Map([...listing.matchAll(/^\S{10}\+[^"\n]*"(.*)"$/gm)].map(([, name]) => [unescaped(name), undefined]));
}

/**
 * Runs `command` on `paths` through xargs, and returns its output. Returns undefined if the program is missing. Errors
 * for single paths, such as a deleted file, are ignored.
 */
function outputOf(command: string[], paths: readonly string[], signal: AbortSignal): Promise<string | undefined> {
  // Run the programs only on Linux. There, an ACL changes the meaning of the mode's group bits, so a copy with the same
  // mode but no ACL could grant too much. On other systems, report no attributes.
  if (paths.length === 0 || process.platform !== "linux") return Promise.resolve("");
  return new Promise((resolve) => {
    const env = { PATH: process.env.PATH, LC_ALL: "C" };
    const child = spawn("xargs", ["-0", ...command, "--"], { env, signal, stdio: ["pipe", "pipe", "ignore"] });
    let output = "";
    child.on("error", () => resolve(undefined));
    child.on("close", (code) => resolve(code === null || NOT_RUN.includes(code) ? undefined : output));
    child.stdout?.setEncoding("latin1").on("data", (text: string) => (output += text));
    child.stdin?.on("error", () => undefined).end(paths.join("\0"), "latin1");
  });
}

const unescaped = (name = ""): string =>
  name.replace(/\\([0-7]{3}|.)/g, (_, code: string) =>
    code.length > 1 ? String.fromCharCode(Number.parseInt(code, 8)) : (ESCAPES[code] ?? code),
  );

/** The lines below each "# file:", by its path. */
const blocksIn = (output: string): Map<string, string> =>
  new Map([...output.matchAll(/^# file: (.*)\n((?:.+\n)*)/gm)].map(([, name, lines = ""]) => [unescaped(name), lines]));
