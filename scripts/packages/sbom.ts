import { VERSION } from "../../services/model/version.js";
import type { Dependency } from "./dependencies.js";

export interface PackageFile {
  readonly name: string;
  readonly sha256: string;
  readonly dependencies: readonly Dependency[];
}

/** The software bill of materials in CycloneDX 1.6. It has no date and no serial number, so that it is reproducible. */
export function sbomOf(files: readonly PackageFile[]): object {
  const own = { version: VERSION, licenses: [{ expression: "Apache-2.0" }] };
  const libraries = new Map(files.flatMap((file) => file.dependencies).map((each) => [each.purl, each]));
  return {
    bomFormat: "CycloneDX",
    specVersion: "1.6",
    version: 1,
    metadata: { component: { type: "application", "bom-ref": "safefile", name: "safefile", ...own } },
    components: [
      ...files.map(({ name, sha256 }) => ({
        type: "file",
        "bom-ref": name,
        name,
        ...own,
        hashes: [{ alg: "SHA-256", content: sha256 }],
      })),
      ...[...libraries.keys()].sort().map((purl) => ({ type: "library", "bom-ref": purl, ...libraries.get(purl) })),
    ],
    dependencies: [
      { ref: "safefile", dependsOn: files.map(({ name }) => name) },
      ...files.map(({ name, dependencies }) => ({
        ref: name,
        dependsOn: [...new Set(dependencies.map(({ purl }) => purl))].sort(),
      })),
    ],
  };
}
