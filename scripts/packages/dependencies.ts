/** What each package depends on, as components of CycloneDX. */
import assert from "node:assert/strict";
import path from "node:path";
import { parse } from "smol-toml";
import { librariesIn } from "../bundle/licenses.js";
import { type NpmPackage, readSource } from "./contents.js";

export interface Dependency {
  readonly name: string;
  readonly purl: string;
  /** Missing where the package names a range, and the user's package manager chooses. */
  readonly version?: string;
  readonly properties?: readonly { name: string; value: string }[];
  readonly licenses?: readonly { expression: string }[];
}

export const pinned = (type: string, name: string, version: string): Dependency => ({
  name,
  version,
  purl: `pkg:${type}/${name.replace("@", "%40")}@${encodeURIComponent(version)}`,
});

const ranged = (type: string, name: string, range: string): Dependency => ({
  name,
  purl: `pkg:${type}/${name}`,
  properties: [{ name: "safefile:versions", value: range }],
});

interface Locked {
  readonly version: string;
  readonly license?: string;
  readonly dependencies?: object;
  readonly optionalDependencies?: object;
  readonly peerDependencies?: object;
}

/** All that the npm package in `directory` needs at run time, by the lockfile. `has` filters by path in it. */
export function npmDependencies(directory: string, has = (_place: string) => true): Dependency[] {
  const { packages } = JSON.parse(readSource("package-lock.json")) as { packages: Record<string, Locked> };
  const placeOf = (name: string, from: string): string | undefined => {
    const place = path.join(from, "node_modules", name);
    if (place in packages) return place;
    return from === "." ? undefined : placeOf(name, path.dirname(from));
  };
  const found = new Map<string, Dependency>();
  const visit = (from: string): void => {
    const { dependencies, optionalDependencies, peerDependencies } = packages[from === "." ? "" : from]!;
    for (const name of Object.keys({ ...dependencies, ...optionalDependencies, ...peerDependencies })) {
      const place = placeOf(name, from);
      if (place === undefined || found.has(place) || !has(place)) continue;
      const { version, license } = packages[place]!;
      found.set(place, { ...pinned("npm", name, version), ...(license && { licenses: [{ expression: license }] }) });
      visit(place);
    }
  };
  visit(directory);
  return [...found.values()];
}

/** The folder of each bundle in a package. */
const BUNDLES = {
  cli: ["clients/cli/bundle"],
  server: ["clients/cli/bundle", "dist/bundle", "dist/console"],
  client: [],
};

/** The libraries that are bundled into an npm package. */
export const bundledDependencies = (name: NpmPackage): Dependency[] =>
  BUNDLES[name]
    .flatMap((folder) => librariesIn(readSource(`${folder}/licenses.txt`)))
    .map(({ name, version, license }) => ({
      ...pinned("npm", name, version),
      licenses: [{ expression: license }],
    }));

type Crates = Record<string, string | { version?: string; workspace?: boolean }>;

/** The packages of these languages contain no other library. Their manifests name these. */
export const DECLARED = {
  go: () =>
    [...readSource("clients/go/go.mod").matchAll(/^(?:\t|require )(\S+) (v\S+)/gm)].map(([, name, version]) =>
      pinned("golang", name!, version!),
    ),

  java: () => {
    const pom = readSource("clients/java/pom.xml").replace(/<(build|profiles|exclusions)>[\s\S]*?<\/\1>/g, "");
    const text = (xml: string, tag: string) => xml.split(`<${tag}>`)[1]?.split(`</${tag}>`)[0];
    const entries = (xml: string) => xml.split("<dependency>").slice(1);
    const nameOf = (entry: string) => `${text(entry, "groupId")}/${text(entry, "artifactId")}`;
    const managed = text(pom, "dependencyManagement") ?? "";
    const versions = new Map(entries(managed).map((entry) => [nameOf(entry), text(entry, "version")]));
    return entries(pom.replace(managed, ""))
      .filter((entry) => text(entry, "scope") !== "test")
      .map((entry) => {
        const written = text(entry, "version") ?? versions.get(nameOf(entry));
        const version = written?.startsWith("$") ? text(pom, written.slice(2, -1)) : written;
        assert(version, `pom.xml has no version for ${nameOf(entry)}`);
        return pinned("maven", nameOf(entry), version);
      });
  },

  python: () => {
    const project = parse(readSource("clients/python/pyproject.toml")).project as { dependencies: string[] };
    return project.dependencies.map((line) => {
      const [, name, range] = /^([\w.-]+)(.*)$/.exec(line)!;
      return ranged("pypi", name!, range!);
    });
  },

  rust: () => {
    const cargo = parse(readSource("clients/rust/Cargo.toml"));
    return Object.entries(cargo.dependencies as Crates).map(([name, own]) => {
      const inherits = typeof own === "object" && own.workspace;
      const entry = inherits ? (cargo.workspace as { dependencies: Crates }).dependencies[name] : own;
      const range = typeof entry === "string" ? entry : entry?.version;
      assert(range, `Cargo.toml has no version for ${name}`);
      return ranged("cargo", name, range);
    });
  },
} satisfies Record<string, () => Dependency[]>;
