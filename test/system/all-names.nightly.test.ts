/** Names of any bytes, through the command. `diff`, tar and git say whether each has come back with its own. */
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { type TestContext, test } from "node:test";
import { promisify } from "node:util";
import { Cleanup } from "../support/cleanup.js";
import { MAIN, NODE, tempDir } from "../support/cli.js";
import { startWorld } from "../support/world.js";

const PRELUDE = `set -euo pipefail; trap 'echo "failed: $BASH_COMMAND" >&2' ERR
safefile() { "$NODE" "$MAIN" "$@"; }
same() { diff -r --no-dereference "$@" >&2; }
fails() { local code=$1; shift; "$@" 2>&1 && return 1 || [ $? = "$code" ]; }`;

/** Some of them sort elsewhere by their spelling than by their bytes. */
const SAMPLE = String.raw`mkdir -p src/{$'Fe\xcc\x81vrier/d\xfc',.Trash-1000,t/.snapshots,t/lost+found}
for name in $'Fe\xcc\x81vrier/'{list,$'d\xfc/\xff'} Fev $'caf'{$'\xc3\xa9',$'e\xcc\x81',$'\xe9',$'\xe8','�E9�',z} $'\x01' $'a\nb "\\' \
  $'scan\xe2\x80\x8e1' $'hand\xc2\xadbook' .Trash-1000/a t/.snapshots/a t/lost+found/a .nfs-notes $(printf '\xe9a%.0s' {1..127})
do printf '%q\n' "$name" > "src/$name"; done
seq 300000 > src/$'large\xe9'; ln -s $'Fe\xcc\x81vrier/d\xfc' src/$'link\xe9'`;

async function fixture(t: TestContext, env: Record<string, string> = {}) {
  const cleanup = Cleanup.of(t);
  const { volume, replica } = await startWorld(cleanup, env);
  const cwd = await tempDir(cleanup);
  const variables = { ...process.env, NODE, MAIN, V: volume, SAFEFILE_ADDRESS: replica.address, LC_ALL: "C" };
  const sh = async (script: string): Promise<string> =>
    (await promisify(execFile)("bash", ["-c", `${PRELUDE}\n${script}`], { cwd, env: variables })).stdout;
  await sh(SAMPLE);
  return sh;
}

test("all names are captured, restored, moved, copied and deleted", async (t) => {
  const sh = await fixture(t);
  await sh(`cp -a src $V/s; safefile snapshot create s first; safefile status s --check
      rm -r $V/s; safefile restore s --tree --snapshot first; same src $V/s
      safefile mv s m; safefile cp -r m c; same src $V/c; safefile status --check
      removal=$(safefile rm -r m --json | grep -o '"operationId": *"[^"]*' | head -1 | sed 's/.*"//'); [ ! -e $V/m ]
      safefile undo --operation $removal; same src $V/m; safefile verify; safefile du m`);
});

test("all names travel with sync, put, deploy, get, archives and patches", async (t) => {
  const sh = await fixture(t);
  await sh(`safefile sync src s; same src $V/s; safefile put -r --links src p; same src $V/p
    safefile deploy src w; same src $V/w/; safefile get -r --links s got; same src got
    safefile export s > own.tar; mkdir x; tar -xf own.tar -C x; same src x/s
    safefile import own.tar i --strip-components 1; same src $V/i
    tar -cf gnu.tar -C src .; safefile import gnu.tar g; same src $V/g
    safefile mkdir e; safefile snapshot create e empty; cp -a src/. $V/e; safefile capture e
    safefile diff e --from empty -p > patch || [ $? = 1 ]; mkdir applied; (cd applied; git apply ../patch); same src applied`);
});

test("a person copies a spelling, types the bytes, or is told the spelling; globs see the name itself", async (t) => {
  const sh = await fixture(t);
  await sh("cp -a src $V/s");
  assert.equal(await sh("safefile ls s/Fe�CC81�vrier/d�FC�"), "�FF�\n");
  await sh(String.raw`safefile get s/$'caf\xe9' $'to\xe9'; same src/$'caf\xe9' $'to\xe9'; safefile put $'to\xe9' s/`);
  assert.equal(await sh("safefile cat s/to�E9�"), "$'caf\\351'\n");
  assert.match(await sh("fails 3 safefile cat s/Février/list"), /Its path is 's\/Fe�CC81�vrier\/list'/);
  await sh(String.raw`safefile get -r s got --exclude Février --exclude '*E9*' --exclude 'caf�E8�'
    [ ! -e got/$'Fe\xcc\x81vrier' -a ! -e got/$'caf\xe8' -a -e got/$'caf\xe9' ]`);
  const names = await sh("safefile export s --exclude Février --exclude '*E9*' | tar -t");
  assert.deepEqual([names.includes("vrier"), names.includes("caf\\351")], [false, true]);
});

test("a local name in NFD updates the name in NFC that an older version has written", async (t) => {
  const sh = await fixture(t);
  await sh(String.raw`mkdir mac $V/s; echo new > mac/$'e\xcc\x81'; echo old > $V/s/é; safefile sync mac s --delete`);
  assert.equal(await sh("cd $V/s; grep -r ."), "é:new\n");
});

test("the snapshots of a file server are skipped, and no path leads into them", async (t) => {
  const sh = await fixture(t, { SAFEFILE_VOLUME_KIND: "network" });
  // A filer has that name in every directory.
  await sh("mkdir -p $V/.safefile/.snapshot $V/s/.snapshot/hourly; echo a | tee $V/s/a > $V/s/.snapshot/hourly/a");
  assert.match(await sh("safefile capture s 2>&1"), /skipped +s\/\.snapshot holds the snapshots/);
  await sh(`fails 2 safefile cat s/.snapshot/hourly/a; safefile snapshot create s first
    safefile restore s --tree --snapshot first --delete-extra; [ -e $V/s/.snapshot/hourly/a ]`);
});
