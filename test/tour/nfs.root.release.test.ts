import { test } from "node:test";
import { ON_NFS, runOnNfs } from "../network/nfs-script.js";

test("the tour on NFS 4.2, with two hosts", ON_NFS, () => runOnNfs({ TOUR: "1" }));
