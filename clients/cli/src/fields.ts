import { CliError, EXIT } from "./failure.js";

const MODE = /^[0-7]{1,4}$/;
const MODE_MAX = 0o777;

/** The fields of a JSON object that a person wrote. A missing, wrong or unknown field is reported with its location. */
export class Fields {
  readonly #values: Map<string, unknown>;

  constructor(
    value: unknown,
    readonly location: string,
  ) {
    if (typeof value !== "object" || value === null || Array.isArray(value)) throw wrong(location, "must be an object");
    this.#values = new Map(Object.entries(value));
  }

  text(name: string): string {
    return this.textIf(name) ?? this.#missing(name);
  }

  textIf(name: string): string | undefined {
    return this.#take(name, (value) => typeof value === "string", "must be a string") as string | undefined;
  }

  /** An optional string that must not be empty, such as a precondition. */
  filledIf(name: string): string | undefined {
    const text = this.textIf(name);
    if (text === "") throw wrong(`${this.location}.${name}`, "is empty: give it a value, or leave it out");
    return text;
  }

  /** A whole number, 0 or more. */
  whole(name: string): number {
    return this.wholeIf(name) ?? this.#missing(name);
  }

  wholeIf(name: string): number | undefined {
    const isWhole = (value: unknown) => Number.isSafeInteger(value) && (value as number) >= 0;
    return this.#take(name, isWhole, "must be a whole number from 0") as number | undefined;
  }

  flagIf(name: string): boolean | undefined {
    return this.#take(name, (value) => typeof value === "boolean", "must be true or false") as boolean | undefined;
  }

  /** A mode in octal digits, as in "0644". */
  modeIf(name: string): number | undefined {
    const isMode = (value: unknown) =>
      typeof value === "string" && MODE.test(value) && Number.parseInt(value, 8) <= MODE_MAX;
    const text = this.#take(name, isMode, 'must be octal digits as in "0644"') as string | undefined;
    return text === undefined ? undefined : Number.parseInt(text, 8);
  }

  list(name: string): readonly unknown[] {
    return this.listIf(name) ?? this.#missing(name);
  }

  listIf(name: string): readonly unknown[] | undefined {
    return this.#take(name, Array.isArray, "must be a list") as unknown[] | undefined;
  }

  /** An optional object with arbitrary keys. */
  objectIf(name: string): Readonly<Record<string, unknown>> | undefined {
    const isObject = (value: unknown) => typeof value === "object" && value !== null && !Array.isArray(value);
    return this.#take(name, isObject, "must be an object") as Record<string, unknown> | undefined;
  }

  fieldsIf(name: string): Fields | undefined {
    const value = this.objectIf(name);
    return value === undefined ? undefined : new Fields(value, `${this.location}.${name}`);
  }

  /** Refuses fields that were not read: a misspelled condition must not be ignored. */
  end(): void {
    const [name] = this.#values.keys();
    if (name !== undefined) throw wrong(`${this.location}.${name}`, "is not known here");
  }

  #take(name: string, isRight: (value: unknown) => boolean, problem: string): unknown {
    const value = this.#values.get(name);
    this.#values.delete(name);
    if (value !== undefined && !isRight(value)) throw wrong(`${this.location}.${name}`, problem);
    return value;
  }

  #missing(name: string): never {
    throw wrong(`${this.location}.${name}`, "is missing");
  }
}

export function wrong(location: string, problem: string): CliError {
  return new CliError(`${location} ${problem}`, EXIT.usage);
}
