/**
 * Privacy goes with the entry: situations by commands, while another real user tries to read all the time. A fix to one
 * command adds a row that all commands must pass.
 */
import assert from "node:assert/strict";
import { chownSync, closeSync, openSync, statSync } from "node:fs";
import { after, before, describe, test } from "node:test";
import { Cleanup } from "../support/cleanup.js";
import { IS_ROOT } from "../support/ordinary-user.js";
import { setAcl } from "../support/rights.js";
import { Reader } from "./reader.js";
import { type Site, startSite } from "./site.js";

const OTHER = { uid: 61_001, gid: 61_001 };
const COLLEAGUE = 61_002;
/** So many files make a restore work in transactions. */
const MANY = 70;

describe("privacy goes with the entry", { skip: !IS_ROOT && "needs root" }, () => {
  const cleanup = Cleanup.of({ after });
  let site: Site;
  let reader: Reader;
  let count = 0;
  before(async () => {
    site = await startSite(cleanup);
    reader = new Reader(cleanup, "another user", OTHER);
  });

  async function run(words: string, code = 0): Promise<string> {
    const done = await site.run(words);
    assert.equal(done.code, code, done.said);
    return done.said;
  }

  const applying = (dryRun: string): string => `apply-plan ${/apply-plan (\w+)/.exec(dryRun)?.[1]}`;

  /** Runs `work` while the reader tries `paths`, none of which may show it a secret. Returns what it can read in the end. */
  async function watched(paths: readonly string[], work: () => Promise<unknown>): Promise<string[]> {
    await reader.watch(paths.map((path) => `${site.volume}/${path}`));
    await work();
    const { now, seen } = await reader.report();
    assert(!seen.some((text) => text.includes("secret")), "the other user has read a secret");
    return Object.keys(now).map((path) => path.slice(site.volume.length + 1));
  }

  const closeByCall = (top: string) =>
    site.client.changeTree([{ action: "directory", path: `${top}/d`, mode: 0o700 }], { labels: { by: top } });

  /** The ways back to an open directory `d`. `close` is the change that they take back. */
  const WAYS_BACK: Record<string, { close(top: string): unknown; words(top: string): string; isPlanned?: true }> = {
    restore: { close: (top) => site.outside(`chmod 700 ${top}/d`), words: (top) => `restore ${top} --snapshot ${top}` },
    "a restore's plan": { close: closeByCall, words: (top) => `restore ${top} --snapshot ${top}`, isPlanned: true },
    undo: { close: closeByCall, words: (top) => `undo ${top} --label by=${top}` },
    "an undo's plan": { close: closeByCall, words: (top) => `undo ${top} --label by=${top}`, isPlanned: true },
    "the undo of a capture": {
      async close(top) {
        site.outside(`chmod 700 ${top}/d`);
        await run(`capture ${top}`);
        captures.set(top, (await Array.fromAsync(site.client.revisions(`${top}/d`)))[0]?.operationId);
      },
      words: (top) => `undo ${top} --operation ${captures.get(top)}`,
    },
    sync: { close: closeByCall, words: (top) => `sync ${top} ${top}` },
  };
  const captures = new Map<string, string | undefined>();

  /** How a secret gets into the closed directory. With `staysClosed`, its mode cannot be narrowed. */
  const SECRETS: Record<string, { path: string; make(path: string): unknown; flags?: string; staysClosed?: true }> = {
    "a write": { path: "new", make: (path) => site.client.write(path, "secret") },
    "another program": { path: "new", make: (path) => site.outside(`echo secret >${path}`) },
    "a program that keeps it open": {
      path: "new",
      make(path) {
        site.outside(`echo secret >${path}`);
        const fd = openSync(`${site.volume}/${path}`, "a");
        cleanup.defer(() => closeSync(fd));
      },
    },
    "a new subdirectory": { path: "in/new", make: (path) => site.client.write(path, "secret") },
    "a directory that is moved in": {
      path: "moved/new",
      make: (path) => site.outside(`mv ${path.split("/")[0]}-vault/moved ${path.replace("/new", "")}`),
    },
    "an ACL that names the reader": {
      path: "new",
      async make(path) {
        site.outside(`umask 077; echo secret >${path}`);
        const entries = [
          ["owner", 6],
          ["user", 4, OTHER.uid],
          ["group", 0],
          ["mask", 4],
          ["others", 0],
        ] as const;
        await setAcl(`${site.volume}/${path}`, "access", entries);
      },
    },
    "a second hard link": {
      path: "new",
      make: (path) => site.outside(`ln ${path.split("/")[0]}-vault/moved/new ${path}`),
      staysClosed: true,
    },
    "another user": {
      path: "new",
      make(path) {
        site.outside(`echo secret >${path}`);
        chownSync(`${site.volume}/${path}`, COLLEAGUE, COLLEAGUE);
      },
      staysClosed: true,
    },
    "an excluded name": {
      path: "new",
      make: (path) => site.client.write(path, "secret"),
      flags: " --exclude new",
      staysClosed: true,
    },
  };

  for (const [way, { close, words, isPlanned }] of Object.entries(WAYS_BACK))
    for (const [how, { path, make, flags = "", staysClosed }] of Object.entries(SECRETS))
      test(`${way} ${staysClosed ? "keeps closed" : "opens"} a directory that got a secret by ${how}`, async () => {
        const top = `t${count++}`;
        const [old, secret] = [`${top}/d/old`, `${top}/d/${path}`];
        site.locally(`mkdir -p ${top}/d; echo old >${old}`);
        site.outside(
          `cp -a ${site.local}/${top} .; mkdir -m 700 ${top}-vault; cd ${top}-vault; mkdir moved; echo secret >moved/new`,
        );
        await site.tick();
        if (way.includes("restore") || way.includes("capture")) await run(`snapshot create ${top} ${top}`);
        await close(top);
        await site.tick();
        // A plan is made before the secret comes. Otherwise a dry run must predict the result.
        const planned = isPlanned && (await run(`${words(top)}${flags} --dry-run`));
        await make(secret);
        if (!planned && way !== "sync") await run(`${words(top)}${flags} --dry-run`, staysClosed ? 7 : 0);
        let said = "";
        const readable = await watched([old, secret], async () => {
          said = await run(planned ? applying(planned) : words(top) + flags, staysClosed ? 7 : 0);
        });
        assert.deepEqual([readable, site.modeOf(`${top}/d`)], staysClosed ? [[], "700"] : [[old], "755"], said);
        assert.match(site.textOf(secret) ?? "", /secret/);
        assert(said.includes(staysClosed ? `${top}/d` : `d/${path.split("/")[0]}`), said);
      });

  test("the undo of a restore closes the directory again, and then takes its narrowing back", async () => {
    site.outside("mkdir -p twice/d");
    await run("snapshot create twice twice");
    site.outside("chmod 700 twice/d; echo secret >twice/d/new");
    await watched(["twice/d/new"], async () => {
      const said = await run("restore twice --snapshot twice");
      await run(`undo ${/undo (--\w+ \w+)/.exec(said)?.[1]}`);
    });
    assert.deepEqual([site.modeOf("twice/d"), site.modeOf("twice/d/new")], ["700", "644"]);
  });

  for (const [way, words] of Object.entries({
    restore: (top: string) => `restore ${top} --snapshot ${top} --delete-extra`,
    sync: (top: string) => `sync ${top} ${top} --delete`,
  })) {
    const secrets = (top: string) => Array.from({ length: MANY }, (_, at) => `${top}/d/${at}`);
    const fill = (top: string) => `for n in $(seq 0 ${MANY - 1}); do echo secret >${top}/d/$n; done`;

    test(`${way} deletes the secrets of a directory before it opens it`, async () => {
      const top = `t${count++}`;
      for (const shell of [site.locally, site.outside]) shell(`mkdir -p ${top}/d; echo old >${top}/d/old`);
      await run(`snapshot create ${top} ${top}`);
      site.outside(`chmod 700 ${top}/d; ${fill(top)}`);
      assert.deepEqual(await watched([`${top}/d/old`, ...secrets(top)], () => run(words(top))), [`${top}/d/old`]);
    });

    for (const [closed, open] of [
      ["700", "755"],
      ["500", "755"],
      ["750", "705"],
    ])
      test(`${way} closes a directory from ${open} to ${closed} before it fills it`, async () => {
        const top = `t${count++}`;
        for (const shell of [site.locally, site.outside])
          shell(`mkdir -p ${top}/d; ${fill(top)}; chmod ${closed} ${top}/d`);
        await run(`snapshot create ${top} ${top}`);
        site.outside(`chmod 700 ${top}/d; rm ${top}/d/*; chmod ${open} ${top}/d`);
        await watched(secrets(top), () => run(words(top)));
        assert.deepEqual([site.modeOf(`${top}/d`), site.modeOf(`${top}/d/0`)], [closed, "644"]);
      });
  }

  /** The ways to put the tree `from` into the existing tree `to`. */
  const COPIES: Record<string, (top: string) => Promise<string>> = {
    import: (top) => run(`import ${top}.tar ${top}/to`),
    "restore --to": (top) => run(`restore ${top}/from --snapshot ${top} --to ${top}/to`),
    "the plan of restore --to": async (top) =>
      run(applying(await run(`restore ${top}/from --snapshot ${top} --to ${top}/to --dry-run`))),
    "cp --merge": (top) => run(`cp -r ${top}/from ${top}/to --in-batches --merge`),
    "mv --merge": (top) => run(`mv ${top}/from ${top}/to --in-batches --merge`),
    "put -r": (top) => run(`put -r ${top}/. ${top}/to`),
  };

  for (const [way, copy] of Object.entries(COPIES))
    for (const [source, files, expected] of [
      ["700", 1, ["600", "700"]],
      ["750", MANY, ["640", "750"]],
    ] as const)
      test(`${way} brings ${files} files of a directory of mode ${source} into an open one, and keeps them private`, async () => {
        const top = `t${count++}`;
        const script = `mkdir -p d/in; for n in $(seq ${files}); do echo secret >d/$n; done; echo secret >d/in/1; echo all >all; chmod ${source} d`;
        site.locally(`mkdir ${top}; cd ${top}; ${script}; tar cf ../${top}.tar .`);
        site.outside(`mkdir -p ${top}/from ${top}/to/d; echo own >${top}/to/d/own; cd ${top}/from; ${script}`);
        await run(`snapshot create ${top}/from ${top}`);
        const at = (path: string) => `${top}/to/${path}`;
        let said = "";
        const readable = await watched(["all", "d/own", "d/1", `d/${files}`, "d/in/1"].map(at), async () => {
          said = await copy(top);
        });
        assert.deepEqual(readable, ["all", "d/own"].map(at), said);
        assert.deepEqual(
          ["d", `d/${files}`, "d/in", "d/in/1"].map(at).map(site.modeOf),
          ["755", ...expected, "644"],
          said,
        );
        assert(said.includes("to/d/1"), said);
      });

  test("an import from a private directory leaves a public file public if it has the same bytes", async () => {
    site.locally("mkdir -m 700 same; echo page >same/page; touch -d 2020-01-01 same/page; tar cf same.tar -C same .");
    await site.client.write("same/page", "page\n");
    await run("import same.tar same");
    assert.equal(site.modeOf("same/page"), "644");
  });

  test("a deploy that replaces a directory does not turn the mask of its ACL into rights of the group", async () => {
    for (const shell of [site.locally, site.outside]) shell("mkdir -m 700 served; echo page >served/page");
    const entries = [
      ["owner", 7],
      ["user", 5, COLLEAGUE],
      ["group", 0],
      ["mask", 5],
      ["others", 0],
    ] as const;
    await setAcl(`${site.volume}/served`, "access", entries);
    await run("deploy served served --replace-directory");
    assert.equal(site.modeOf("served.releases/1"), "700");
  });

  test("a plan narrows the files of a directory that was opened since the dry run", async () => {
    site.outside("mkdir -p since/{from,to}/d; echo secret >since/from/d/key; chmod 700 since/*/d");
    await run("snapshot create since/from since");
    const planned = await run("restore since/from --snapshot since --to since/to --dry-run");
    site.outside("chmod 755 since/to/d");
    await watched(["since/to/d/key"], () => run(applying(planned)));
    assert.equal(site.modeOf("since/to/d/key"), "600");
  });

  /** The ways to bring back the deleted file `d/key`. */
  const RETURNS: Record<string, (top: string) => string> = {
    restore: (top) => `restore ${top}/d/key --snapshot ${top}`,
    undo: (top) => `undo ${top} --label by=${top}`,
    rollback: (top) => `rollback ${top}/d/key 1`,
  };

  for (const [way, words] of Object.entries(RETURNS))
    for (const writer of ["the service", "another program"])
      for (const wasPublic of [false, true])
        test(`${way} brings a file of ${writer} back ${wasPublic ? "as public as it was last" : "private, although its directory is open now"}`, async () => {
          const top = `t${count++}`;
          const [key, text] = [`${top}/d/key`, wasPublic ? "page" : "secret"];
          site.outside(`mkdir -p ${top}/d; chmod 700 ${top}/d`);
          if (writer === "the service") await site.client.write(key, text);
          else site.outside(`echo -n ${text} >${key}`);
          await run(`snapshot create ${top} ${top}`);
          if (wasPublic) site.outside(`chmod 755 ${top}/d`);
          await site.client.remove(key, { labels: { by: top } });
          site.outside(`chmod 755 ${top}/d`);
          assert.deepEqual(await watched([key], () => run(words(top))), wasPublic ? [key] : []);
          assert.deepEqual([site.textOf(key), site.modeOf(`${top}/d`)], [text, "755"]);
        });

  for (const [way, words, wasPublic] of [
    ["undo", (top: string) => `undo ${top} --label by=${top}`, true],
    ["restore", (top: string, time: string) => `restore ${top} --tree --as-of ${time}`, true],
    ["restore", (top: string, time: string) => `restore ${top}/d/key --as-of ${time}`, false],
    ["rollback", (top: string) => `rollback ${top}/d/key 1`, false],
  ] as const)
    test(`${way} knows the directory of a file from before the sync that found it and ${wasPublic ? "closed" : "opened"} that`, async () => {
      const top = `t${count++}`;
      const [key, text, before, after] = [`${top}/d/key`, ...(wasPublic ? ["page", 755, 700] : ["secret", 700, 755])];
      site.outside(`mkdir -p ${top}/d; chmod ${before} ${top}/d; echo -n ${text} >${key}`);
      site.locally(`mkdir -p ${top}/d; chmod ${after} ${top}/d; echo new >${key}`);
      await site.tick();
      const time = new Date().toISOString();
      await run(`sync ${top} ${top} --label by=${top}`);
      assert.deepEqual(await watched([key], () => run(words(top, time))), wasPublic ? [key] : []);
      assert.equal(site.textOf(key), text);
    });

  test("a restore repairs chmod -R, also where the service could not enter, and narrows nothing", async () => {
    for (const [top, mode] of [
      ["shut", "700"],
      ["blind", "644"],
      ["planned", "644"],
    ] as const) {
      site.outside(`mkdir -p ${top}/a/b; echo one >${top}/a/1; echo two >${top}/a/b/2`);
      await run(`snapshot create ${top} ${top}`);
      site.outside(`find ${top}/a -depth -exec chmod ${mode} {} +`);
      const words = `restore ${top} --snapshot ${top}`;
      if (top === "planned") await site.run(applying((await site.run(`${words} --dry-run`)).said));
      else await run(words);
      const expected = top === "planned" ? ["755", "755"] : ["755", "755", "644", "644"];
      const paths = ["a", "a/b", "a/1", "a/b/2"].slice(0, expected.length);
      assert.deepEqual(
        paths.map((each) => site.modeOf(`${top}/${each}`)),
        expected,
        top,
      );
    }
  });

  test("an import fills a colleague's directory, which it cannot close, and leaves that as it is", async () => {
    site.locally(
      "umask 027; mkdir -p team/docs; echo secret >team/docs/plan; chmod 644 team/docs/plan; tar cf team.tar -C team docs",
    );
    site.outside("mkdir -p team/docs; chmod 775 team/docs");
    chownSync(`${site.volume}/team/docs`, COLLEAGUE, statSync(`${site.volume}/team/docs`).gid);
    await watched(["team/docs/plan"], () => run("import team.tar team"));
    assert.deepEqual(["team/docs", "team/docs/plan"].map(site.modeOf), ["775", "640"]);
  });
});
