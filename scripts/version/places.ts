/** Where the version stands beside package.json, which is its source. */

/**
 * A version of Safefile. It has no suffix such as `-rc.1`, because npm, Python and Maven each spell those differently.
 */
export const VERSION_PATTERN = String.raw`\d+\.\d+\.\d+`;

/** For each file, the patterns that stand right before the version. Each of them must be found. */
export const MANIFESTS: Readonly<Record<string, readonly string[]>> = {
  "package.json": ['^  "version": "'],
  "package-lock.json": ['"name": "@safefile/[a-z]+",\\s+"version": "', '"@safefile/client": "'],
  "services/model/version.ts": ['VERSION = "'],
  "clients/cli/package.json": ['^  "version": "', '"@safefile/client": "'],
  "clients/typescript/package.json": ['^  "version": "'],
  "clients/typescript/src/replica-version.ts": ['^const VERSION = "'],
  "clients/go/client.go": ['^const Version = "'],
  "clients/python/pyproject.toml": ['^version = "'],
  "clients/python/safefile/replica_version.py": ['^VERSION = "'],
  "clients/java/src/main/java/dev/safefile/client/ReplicaVersion.java": ['String VERSION = "'],
  "clients/java/pom.xml": ["<artifactId>safefile-client</artifactId>\\s+<version>"],
  "clients/rust/Cargo.toml": ['^\\[workspace.package\\]\\s+version = "'],
  "clients/rust/Cargo.lock": ['^name = "safefile(?:-[a-z]+)?"\\s+version = "'],
};

/** The files that tell a person or a machine which package or image to install. The changelog names older ones. */
const INSTRUCTIONS = /^(?!CHANGELOG|third_party\/).*\.md$|^deploy\/|^Containerfile$/;
/** What stands before the version in the name of a package, an image, a Go module and a Maven dependency. */
const NAMES = ["safefile(?:[-_][a-z]+)?[-:]", "\\$module@v", "<artifactId>safefile-client</artifactId>\\s+<version>"];

/** Whether a file may hold the version. */
export const mayHoldVersion = (file: string): boolean => file in MANIFESTS || INSTRUCTIONS.test(file);

/** Returns the text of a file with `version` in each version field. Throws if a manifest lacks an expected field. */
export function withVersion(file: string, text: string, version: string): string {
  let changed = text;
  for (const before of MANIFESTS[file] ?? NAMES) {
    const place = new RegExp(`(${before})${VERSION_PATTERN}`, "gm");
    if (file in MANIFESTS && text.search(place) < 0)
      throw new Error(`${file} has no version behind /${before}/: change scripts/version/places.ts`);
    changed = changed.replace(place, (_, kept: string) => kept + version);
  }
  return changed;
}
