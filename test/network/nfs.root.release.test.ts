import { test } from "node:test";
import { ON_NFS, runOnNfs } from "./nfs-script.js";

test("two hosts on the NFS client of the kernel, as `make test-nfs` runs them", ON_NFS, () => runOnNfs());
