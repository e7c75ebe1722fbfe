import { readFileSync } from "node:fs";
import { homedir } from "node:os";
import path from "node:path";
import { CliError, EXIT } from "./failure.js";
import { yaml } from "./late-packages.js";
import { shownName } from "./names.js";
import { textOf } from "./text.js";

export type Environment = Readonly<Record<string, string | undefined>>;

/** Where the service is, and who the caller is. What is not set is undefined. */
export interface Access {
  readonly addresses?: readonly string[] | undefined;
  readonly serverName?: string | undefined;
  readonly ca?: string | undefined;
  readonly certificate?: string | undefined;
  readonly key?: string | undefined;
  readonly tokenFile?: string | undefined;
  /** A program with its arguments. It prints a token. */
  readonly tokenCommand?: readonly string[] | undefined;
}

/** The settings of a profile: a text, the name of a file, or a list of texts. */
const SETTINGS: Readonly<Record<keyof Access, "text" | "file" | "list">> = {
  addresses: "list",
  serverName: "text",
  ca: "file",
  certificate: "file",
  key: "file",
  tokenFile: "file",
  tokenCommand: "list",
};

/** The profiles in `config.yaml`. The file is read when a profile is asked for. */
export class Profiles {
  readonly #file: string;

  constructor({ XDG_CONFIG_HOME: configured = "", HOME }: Environment) {
    const base = path.isAbsolute(configured) ? configured : path.join(HOME || homedir(), ".config");
    this.#file = path.join(base, "safefile", "config.yaml");
  }

  named(name: string): Access {
    const { profiles } = this.#read() ?? this.#refuse("does not exist, so there are no profiles");
    const found = profiles[name];
    if (found !== undefined) return this.#access(name, found);
    return this.#refuse(`has no profile ${JSON.stringify(name)}, only: ${Object.keys(profiles).join(", ") || "none"}`);
  }

  /** The profile that the file itself names. Empty when it names none, or when there is no file. */
  get usual(): Access {
    const name = this.#read()?.profile;
    return name === undefined ? {} : this.named(name);
  }

  #read(): { readonly profile: string | undefined; readonly profiles: Readonly<Record<string, unknown>> } | undefined {
    let document: unknown;
    try {
      const text = textOf(readFileSync(this.#file), "the file");
      document = yaml().parse(text);
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === "ENOENT") return undefined;
      const [line] = (error as Error).message.split("\n");
      return this.#refuse(error instanceof yaml().YAMLError ? `is no YAML: ${line}` : `cannot be read: ${line}`);
    }
    const { profile, profiles = {}, ...others } = isMap(document) ? document : this.#refuse("must hold `profiles`");
    const [other] = Object.keys(others);
    if (other !== undefined) this.#refuse(`has ${JSON.stringify(other)} beside \`profile\` and \`profiles\``);
    if (profile !== undefined && typeof profile !== "string") this.#refuse("must have a name as `profile`");
    if (!isMap(profiles)) this.#refuse("must have a map as `profiles`");
    return { profile, profiles };
  }

  #access(name: string, settings: unknown): Access {
    if (!isMap(settings)) return this.#refuse(`has no settings in profile ${JSON.stringify(name)}`);
    const read = Object.entries(settings).map(([setting, value]) => {
      const kind = Object.hasOwn(SETTINGS, setting) ? SETTINGS[setting as keyof Access] : undefined;
      const where = `profile ${JSON.stringify(name)}`;
      if (kind === undefined) {
        return this.#refuse(
          `has ${JSON.stringify(setting)} in ${where}; known are ${Object.keys(SETTINGS).join(", ")}`,
        );
      }
      const isRight = kind === "list" ? isTexts(value) : isText(value);
      if (!isRight)
        this.#refuse(`must have ${kind === "list" ? "a list of texts" : "a text"} as ${setting} of ${where}`);
      // Names of files are relative to the folder of the configuration, wherever the command runs.
      return [setting, kind === "file" ? path.resolve(path.dirname(this.#file), value as string) : value];
    });
    return Object.fromEntries(read) as Access;
  }

  #refuse(problem: string): never {
    throw new CliError(`${shownName(this.#file)} ${problem}.`, EXIT.usage);
  }
}

const isMap = (value: unknown): value is Record<string, unknown> =>
  typeof value === "object" && value !== null && !Array.isArray(value);
const isText = (value: unknown): value is string => typeof value === "string" && value !== "";
const isTexts = (value: unknown): boolean => Array.isArray(value) && value.length > 0 && value.every(isText);
