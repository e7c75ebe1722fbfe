import assert from "node:assert/strict";
import { test } from "node:test";
import type { FilePath } from "../../services/model/paths/path.js";
import type { Handle } from "../../services/volume/volume.js";
import { Cleanup } from "../support/cleanup.js";
import { failNext, failNoMore } from "../support/fs-faults.js";
import { tempVolume } from "../support/volume.js";

// Importing the faults first makes the calls fail that the volume's modules import.
const { PosixVolume } = await import("../../services/volume/posix.js");
const { stageParts } = await import("../../services/storage/protocol/staged-parts.js");

const PART = { path: "f" as FilePath, makes: "file", mode: undefined, createOnly: false, uploadId: undefined } as const;

for (const call of ["fdatasync", "close"] as const)
  for (const [code, endsReplica] of Object.entries({ ESTALE: false, ENOENT: false, EIO: true }))
    test(`I10: ${code} from the ${call} of a staged file ${endsReplica ? "ends" : "spares"} the replica`, async (t) => {
      const cleanup = Cleanup.of(t);
      t.after(failNoMore);
      const left: unknown[] = [];
      const volume = await PosixVolume.open(await tempVolume(cleanup), "network", (error) => left.push(error));
      cleanup.defer(() => volume.close());
      const files: Handle[] = [];
      await stageParts(volume, [PART], () => "staged", files);
      const fault = failNext(call, /staged$/, 1, code);
      {
        await using file = files[0] as Handle;
        if (call === "fdatasync") await assert.rejects(file.sync());
      }
      assert.deepEqual([fault.left, left.length > 0], [0, endsReplica]);
    });
