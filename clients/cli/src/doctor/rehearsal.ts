import { constants } from "node:fs";
import type { FileHandle } from "node:fs/promises";
import { type Check, fail, ok } from "./check.js";
import type { Disk, Scratch } from "./scratch.js";

/** Linux's flag for a descriptor that only names a file. Node has no constant for it. */
const O_PATH = 0o10000000;
const STAGED = constants.O_CREAT | constants.O_EXCL | constants.O_RDWR | constants.O_NOFOLLOW;
const PLAIN = constants.O_RDONLY | constants.O_NOFOLLOW | constants.O_NONBLOCK;
const OVERWRITES = 5;
const CONTENT_BYTES = 100_000;
const MODE = 0o640;
/**
 * The size of the test journal. Like a replica's journal, it is filled with zeros first and then overwritten by
 * records.
 */
const JOURNAL_BYTES = 64 * 1024;

/** The file system violated an assumption that replicas rely on. */
class Broken extends Error {}

function expect(holds: boolean, otherwise: string): asserts holds {
  if (!holds) throw new Broken(otherwise);
}

/**
 * Writes files as a replica does: the same system calls in the same order, with the same checks between them.
 * docs/internals/commit-protocol.md explains the order.
 */
class Rehearsal {
  /** The current step, named in the finding if it fails. */
  step = "";
  private readonly disk: Disk;

  constructor(
    private readonly scratch: Scratch,
    private readonly name: string,
  ) {
    this.disk = scratch.disk;
  }

  async run(): Promise<void> {
    this.step = "making directories";
    await this.scratch.subdirectory(this.name);
    for (const directory of ["staging", "committed", "batons", "objects", "live"])
      await this.disk.mkdir(this.scratch.at(this.name, directory), { mode: 0o700 });
    await using staging = await this.open("staging");
    await using live = await this.open("live");
    await using batons = await this.open("batons");
    await this.disk.writeFile(`${at(batons)}/0`, "");
    for (let round = 1; round <= OVERWRITES; round++) {
      await this.overwrite(`${at(staging)}/${round}`, `${at(live)}/file`, round);
      this.step = "passing on an ownership record";
      await this.disk.rename(`${at(batons)}/${round - 1}`, `${at(batons)}/${round}`);
    }
    await this.create(`${at(staging)}/new`, `${at(live)}/new`);
    await this.commitSeveral(`${at(staging)}/several`, `${at(live)}/file`);
    await this.keep(`${at(live)}/file`);
    await this.journal(`${at(staging)}/journal`);
  }

  /** Opens a directory with O_PATH, as a replica does. */
  private open(directory: string): Promise<FileHandle> {
    return this.disk.open(this.scratch.at(this.name, directory), O_PATH | constants.O_DIRECTORY);
  }

  private async overwrite(staged: string, live: string, round: number): Promise<void> {
    this.step = "staging a file";
    const content = Buffer.alloc(CONTENT_BYTES, round);
    await using handle = await this.disk.open(staged, STAGED, 0o600);
    await this.fill(handle, content);
    const { size, mode, uid, gid } = await handle.stat();
    expect(size === content.length, `${content.length} bytes were written, and the file has ${size}`);
    expect((mode & 0o777) === MODE, `the mode was set to ${MODE.toString(8)} and is ${(mode & 0o777).toString(8)}`);
    this.step = "publishing a file by rename";
    await this.disk.rename(staged, live);
    this.step = "reading a published file";
    const found = await this.disk.lstat(live);
    const isSame = found.size === size && found.mode === mode && found.uid === uid && found.gid === gid;
    expect(isSame, "it has another size, mode or owner than before it was published");
    expect((await this.read(live)).equals(content), "it holds other bytes than were published");
  }

  private async fill(handle: FileHandle, content: Buffer): Promise<void> {
    await handle.write(content, 0, content.length, 0);
    const { uid, gid } = await handle.stat();
    // Ignore EPERM, as a replica does. If a replica may not chown a file, it keeps the file under its own user.
    await handle.chown(uid, gid).catch((error: NodeJS.ErrnoException) => {
      if (error.code !== "EPERM") throw error;
    });
    await handle.chmod(MODE);
    const seconds = Date.now() / 1000;
    await handle.utimes(seconds, seconds);
    await handle.datasync();
    const back = Buffer.alloc(content.length);
    const { bytesRead } = await handle.read(back, 0, back.length, 0);
    expect(bytesRead === content.length && back.equals(content), "it reads back other bytes than were written");
  }

  private async read(file: string): Promise<Buffer> {
    await using handle = await this.disk.open(file, PLAIN);
    return await handle.readFile();
  }

  /** Publishes a new file by link(2), which never replaces an existing name. */
  private async create(staged: string, live: string): Promise<void> {
    this.step = "publishing a new file by link";
    await using handle = await this.disk.open(staged, STAGED, 0o600);
    await this.fill(handle, Buffer.from("new"));
    await this.disk.link(staged, live);
    await this.disk.unlink(staged);
    expect((await this.read(live)).equals(Buffer.from("new")), "it holds other bytes than were published");
  }

  /**
   * Imitates a transaction of several files. The files are staged in one directory, and the rename of that directory is
   * the commit point. Each file is then renamed to its live path.
   */
  private async commitSeveral(staged: string, live: string): Promise<void> {
    this.step = "committing several files by the rename of their directory";
    const committed = this.scratch.at(this.name, "committed", "several");
    await this.disk.mkdir(staged, { mode: 0o700 });
    {
      await using handle = await this.disk.open(`${staged}/w0`, STAGED, 0o600);
      await this.fill(handle, Buffer.from("several"));
      await this.disk.rename(staged, committed);
      await this.disk.rename(`${committed}/w0`, live);
    }
    await this.disk.rmdir(committed);
    expect((await this.read(live)).equals(Buffer.from("several")), "a file holds other bytes than were published");
  }

  /** Copies a live file into the store, as a replica does before it replaces a file that another program wrote. */
  private async keep(live: string): Promise<void> {
    this.step = "keeping a copy of a file";
    const copy = this.scratch.at(this.name, "objects", "copy");
    await this.disk.copyFile(live, copy, constants.COPYFILE_EXCL | constants.COPYFILE_FICLONE);
    await using handle = await this.disk.open(copy, PLAIN);
    await handle.datasync();
    expect((await handle.readFile()).equals(await this.read(live)), "the copy holds other bytes");
  }

  private async journal(file: string): Promise<void> {
    this.step = "writing a journal";
    await using handle = await this.disk.open(file, STAGED, 0o600);
    await handle.write(Buffer.alloc(JOURNAL_BYTES), 0, JOURNAL_BYTES, 0);
    await handle.datasync();
    const record = Buffer.alloc(1_000, 1);
    for (let written = 0; written < 10; written++) {
      await handle.writev([record.subarray(0, 50), record.subarray(50)], written * record.length);
      await handle.datasync();
    }
    const found = await this.read(file);
    const isWhole = found.length === JOURNAL_BYTES && found.subarray(0, 10_000).every((byte) => byte === 1);
    expect(isWhole, "another reader does not see what was synced");
  }
}

const at = ({ fd }: FileHandle): string => `/proc/self/fd/${fd}`;

/** Checks that a replica's sequence of writes works on this file system. */
export const replicaWrites: Check = {
  name: "replica-writes",
  async run(scratch) {
    const rehearsal = new Rehearsal(scratch, this.name);
    try {
      await rehearsal.run();
    } catch (error) {
      const { code, message } = error as NodeJS.ErrnoException;
      return fail(
        `${rehearsal.step}: ${error instanceof Broken ? message : (code ?? message)}`,
        "Changes through a replica would fail: this cannot be a volume as it is mounted. See what `mount` says below.",
      );
    }
    return ok(
      `${OVERWRITES} overwrites, a new file, several files at once, a copy and a journal, as a replica writes them`,
      "Changes through a replica work on this mount.",
    );
  },
};
