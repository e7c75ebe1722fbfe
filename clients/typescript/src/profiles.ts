import { readFileSync } from "node:fs";
import { homedir } from "node:os";
import path from "node:path";
import { falseBlankAdvice, TextError, textOf } from "./saved-text.js";

/** A mistake in the profiles, or in the variables that choose a replica. Nothing was sent. */
export class ProfileError extends Error {
  override readonly name = "ProfileError";
}

/** Decodes a file in UTF-8, with any line ends. `name` is for the error. */
export function savedTextOf(bytes: Uint8Array, name: string): string {
  try {
    return textOf(bytes);
  } catch (error) {
    throw error instanceof TextError ? new ProfileError(`${name}: ${error.placed}`) : error;
  }
}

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

interface Configuration {
  readonly profile: string | undefined;
  readonly profiles: Readonly<Record<string, unknown>>;
}

/** The profiles in `config.yaml`. The file is read when a profile is asked for. */
export class Profiles {
  readonly #file: string;
  #advice = "";

  constructor({ XDG_CONFIG_HOME: configured = "", HOME }: Environment) {
    const base = path.isAbsolute(configured) ? configured : path.join(HOME || homedir(), ".config");
    this.#file = path.join(base, "safefile", "config.yaml");
  }

  async named(name: string): Promise<Access> {
    const { profiles } = (await this.#read()) ?? this.#refuse("does not exist, so there are no profiles");
    if (Object.hasOwn(profiles, name)) return this.#access(name, profiles[name]);
    return this.#refuse(`has no profile ${JSON.stringify(name)}, only: ${Object.keys(profiles).join(", ") || "none"}`);
  }

  /** The default profile, named by the file's `profile` key. Empty if there is none, or no file. */
  async usual(): Promise<Access> {
    const name = (await this.#read())?.profile;
    return name === undefined ? {} : this.named(name);
  }

  async #read(): Promise<Configuration | undefined> {
    let document: unknown;
    try {
      const text = savedTextOf(readFileSync(this.#file), "the file");
      this.#advice = falseBlankAdvice(text);
      // Loaded here, so that a program without profiles starts without the parser.
      document = (await import("yaml")).parse(text);
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === "ENOENT") return undefined;
      const [line] = (error as Error).message.split("\n");
      return this.#refuse(
        (error as Error).name === "YAMLParseError" ? `is no YAML: ${line}` : `cannot be read: ${line}`,
      );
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
      // Names of files are relative to the folder of the configuration, wherever the program runs.
      return [setting, kind === "file" ? path.resolve(path.dirname(this.#file), value as string) : value];
    });
    return Object.fromEntries(read) as Access;
  }

  #refuse(problem: string): never {
    throw new ProfileError(`${this.#file} ${problem}${this.#advice}.`);
  }
}

const isMap = (value: unknown): value is Record<string, unknown> =>
  typeof value === "object" && value !== null && !Array.isArray(value);
const isText = (value: unknown): value is string => typeof value === "string" && value !== "";
const isTexts = (value: unknown): boolean => Array.isArray(value) && value.length > 0 && value.every(isText);
