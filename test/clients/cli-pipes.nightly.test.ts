/** The command among other Unix programs: pipes, devices, links and signals. */
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { after, test } from "node:test";
import { Cleanup } from "../support/cleanup.js";
import { startWorld } from "../support/world.js";
import { shellFor } from "./shell.js";

const IDLE_MS = 1_500;

const cleanup = Cleanup.of({ after });
const { client, replica, volume } = await startWorld(cleanup, { SAFEFILE_UPLOAD_IDLE_MS: String(IDLE_MS) });
const shell = await shellFor(cleanup, replica.address, volume);
await client.write("small", Buffer.from("new\n"));
await client.write("large", randomBytes(2_000_000));

async function prints(script: string, expected: string): Promise<string> {
  const { stdout, stderr } = await shell(script);
  assert.equal(stdout, expected, stderr);
  return stderr;
}

/** Descriptor 5 becomes a pipe whose reader has gone. */
const CLOSED = "mkfifo closed; exec 4<>closed 5>closed 4<&-";

test("with a closed stdout or stderr, work is finished and keeps its exit code, and a list just ends", async () => {
  await prints(
    `${CLOSED}; mkdir src; touch src/{1..9}
    safefile put -r src up --json --parallel 1 >&5; echo $? $(ls $VOLUME/up | wc -l)
    mkdir src/.safefile; safefile put -r src up2 >&5 2>&5; echo $? $(ls $VOLUME/up2 | wc -l)
    safefile cat large 2>&1 >&5; echo $?
    safefile --json watch 2>&1 >&5; echo $?`,
    "0 9\n7 9\n0\n0\n",
  );
});

test("an archive or the id of a lock that reaches no reader is a failure", async () => {
  await prints(`${CLOSED}; safefile export large >&5; echo $?; safefile lock lost >&5; echo $?`, "1\n1\n");
  await client.locks.acquire("lost", { lockWaitMs: 0 });
});

test("a stdout that is full, or takes a part of the last write, is a failure", async () => {
  await client.write("2k", randomBytes(2_048));
  const stderr = await prints(
    `safefile --version >/dev/full; echo $?
    safefile mkdir made >/dev/full; echo $? $(ls -d $VOLUME/made | wc -l)
    (ulimit -f 1; safefile cat 2k >cut); echo $?`,
    "1\n1 1\n1\n",
  );
  assert.match(stderr, /the disk is full \(ENOSPC\)\. The command has done all its other work/);
});

test("put and import wait for a source that pauses for longer than the service waits for a message", async () => {
  // The pause is what is tested. It begins when the command has taken more than a pipe holds.
  await prints(
    `slow() { head -c 1000000 $1; sleep ${(1.5 * IDLE_MS) / 1_000}; tail -c +1000001 $1; }
    mkfifo pipe; tar cf large.tar -C $VOLUME large
    slow $VOLUME/large | safefile put - slow/stdin >&2 &
    slow $VOLUME/large >pipe & safefile put pipe slow/pipe >&2 &
    slow large.tar | safefile import - imported >&2
    wait; for copy in slow/stdin slow/pipe imported/large; do cmp $VOLUME/large $VOLUME/$copy && echo same; done`,
    "same\nsame\nsame\n",
  );
});

test("a command that the service refuses does not wait for its silent source", async () => {
  await prints(
    `mkfifo pipe; exec 4<>pipe
    safefile put - ../outside <pipe; echo $?; safefile import pipe ../outside; echo $?`,
    "2\n2\n",
  );
});

test("put reads a device, makes no revision of an equal pipe, and does not take a directory for empty input", async () => {
  await prints(
    `safefile put /dev/null empty
    safefile put <(cat $VOLUME/large) large --if-changed
    echo other | safefile put - empty --if-changed
    safefile put - small <.; echo $? $(cat $VOLUME/small)`,
    "empty is revision 1\nlarge is unchanged\nempty is revision 2; revision 1 holds what was there before\n2 new\n",
  );
});

test("get and export write to pipes, descriptors and the files behind links, and replace none of them", async () => {
  await prints(
    `mkfifo pipe; cat pipe >got & safefile get large pipe >&2; wait; cmp got $VOLUME/large && test -p pipe && echo pipe
    tar t <pipe & safefile export small -o pipe >&2; wait
    echo old >log; ln -s /dev/fd/1 stdout; safefile get small stdout >>log
    safefile get small /dev/fd/3 3>>log >&2; echo $(cat log)
    mkdir d; ln -s ../far d/near; ln -s d/near link; safefile get small link >&2; test -L link -a -L d/near && cat far
    head -c 1 pipe >/dev/null & safefile get large pipe; echo $?`,
    "pipe\nsmall\nold new new\nnew\n1\n",
  );
});

test("bytes of a command line that are not UTF-8 are refused or name a file, and are not taken for other ones", async () => {
  await prints(
    `safefile patch small --edit 0:0:$'\\xe9'; echo $?; safefile get small $'caf\\xe9' >&2; echo $? $(LC_ALL=C ls -b)
    safefile get small $'\\xef\\xbf\\xbd' >&2; echo $?`,
    "2\n0 caf\\351\n0\n",
  );
});

test("a signal ends a command that waits for its source, and neither a file nor a temporary one is left", async () => {
  // The writer passes its `head` only when the command reads.
  await prints(
    `mkdir tmp; export TMPDIR=$PWD/tmp
    ended() {
      mkfifo $1; { head -c 200000 /dev/zero; touch $1.fed; exec sleep 30; } >$1 2>&- & writer=$!
      safefile $2 <$1 2>$1.said & await "test -e $1.fed"; kill -$1 $!; wait $!
      echo $1 $? $(grep -c . $1.said); kill $writer
    }
    ended INT "put - never"; ended TERM "put - never --if-changed"; ended HUP "append never"; ended USR1 "put - never"
    ls tmp; ls $VOLUME | grep never`,
    "INT 1 1\nTERM 143 1\nHUP 129 1\nUSR1 138 1\n",
  );
});
