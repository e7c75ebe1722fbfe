/** An answer as lines like `0.file.sizeBytes = 4`, without what differs between two undisturbed calls. */
export type Facts = readonly string[];

/** Of these fields only the presence is compared. */
const UNIQUE = /^(etag|\w*Token|cursor|\w+Id|\w+Time|store(Inode|Name))$/;
/** These tell how the work went, or measure the whole volume. */
const MEASURED =
  /^(\$typeName|stages|takeovers|duration|waited|lag|remainingDuration|seconds|nanos|\w+PerSecond|room|bytes|bytesFreed|bytesPending|storedBytes|verdict)$/;
const ULID = /[0-9A-HJKMNP-TV-Z]{26}(\.\d+)*/g;
const TIME = /\d{4}-?\d\d-?\d\d[T -][\d:.-]+Z?/g;
const SCENE = /scene-\d+/g;

/** The fields by which a call that ends with OK says that it has not done or seen everything. */
const TROUBLE =
  /\.(error|incompleteError|incomplete|failures|problems?|warnings?|leftOut|unknown|unreached|damagedFiles|gap)\b/;

export function factsOf(value: unknown, name = ""): Facts {
  if (!value) return [];
  if (value instanceof Uint8Array) return factsOf(Buffer.from(value).toString("hex"), name);
  if (typeof value !== "object")
    return [`${name} = ${String(value).replace(ULID, "ID").replace(TIME, "TIME").replace(SCENE, "scene")}`];
  if ("case" in value && "value" in value)
    return [`${name}.${value.case}`, ...factsOf(value.value, `${name}.${value.case}`)];
  return Object.entries(value).flatMap(([key, field]) =>
    MEASURED.test(key) ? [] : factsOf(UNIQUE.test(key) ? Boolean(field) : field, `${name}.${key}`),
  );
}

const beyond = (facts: Facts, others: Facts): Facts => facts.filter((fact) => !others.includes(fact));

/** Empty if both are the same. */
export const differenceOf = (usual: Facts, found: Facts): string =>
  [...beyond(found, usual).map((fact) => `+ ${fact}`), ...beyond(usual, found).map((fact) => `- ${fact}`)].join("\n");

export const admitsTrouble = (usual: Facts, found: Facts): boolean =>
  beyond(found, usual).some((fact) => TROUBLE.test(fact.split(" = ")[0]!));
