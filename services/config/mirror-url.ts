import path from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";

export interface DirectoryLocation {
  readonly kind: "directory";
  /** The canonical URL of the location. It holds no secret. */
  readonly url: string;
  readonly directory: string;
}

export interface S3Location {
  readonly kind: "s3";
  readonly url: string;
  readonly bucket: string;
  /** Empty, or ends with a slash. */
  readonly prefix: string;
  readonly endpoint: string | undefined;
  readonly region: string | undefined;
  readonly isPathStyle: boolean | undefined;
}

const FORMS = "must be file:///DIRECTORY or s3://BUCKET/PREFIX";
const PARAMETERS = ["endpoint", "region", "path-style"];
const NO_SECRETS =
  "must hold no credentials: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or use a profile or role";

/**
 * Parses the URL of a mirror, the second copy of the history. Throws a RangeError whose message is meant to follow the
 * setting's name, as in "mirrorUrl must have no #". The message never quotes `text`, which may hold a secret.
 */
export function parseMirrorUrl(text: string): DirectoryLocation | S3Location {
  // Look for credentials before parsing. A secret key may contain slashes, so the URL parser would mistake parts of the
  // key for the host and the path.
  if (/^s3:\/\/.*(:.*@|[&;][\w-]*(secret|password|token)[\w-]*=)/is.test(text)) throw new RangeError(NO_SECRETS);
  const url = /^(file|s3):\/\//i.test(text) ? URL.parse(text) : null;
  if (!url) throw new RangeError(FORMS);
  if (text.includes("#")) throw new RangeError("must have no #; write %23 for one in a name");
  try {
    return url.protocol === "file:" ? directoryOf(url) : bucketOf(url);
  } catch (error) {
    if (error instanceof RangeError) throw error;
    throw new RangeError("has a % that is no valid escape; write %25 for one in a name");
  }
}

function directoryOf(url: URL): DirectoryLocation {
  if (url.host !== "") throw new RangeError("must have three slashes and an absolute path: file:///DIRECTORY");
  if (url.search !== "") throw new RangeError("takes no parameters for a directory; write %3F for a ? in a name");
  const directory = path.resolve(fileURLToPath(url));
  return { kind: "directory", url: pathToFileURL(directory).href, directory };
}

function bucketOf({ username, host, hostname, pathname, searchParams }: URL): S3Location {
  if (username !== "") throw new RangeError(NO_SECRETS);
  if (host !== hostname || !/^[\w.-]+$/.test(host))
    throw new RangeError("must begin with s3://BUCKET; name another server with ?endpoint=https://HOST:PORT");
  if ([...searchParams.keys()].some((name) => !PARAMETERS.includes(name)))
    throw new RangeError(`takes only the parameters ${PARAMETERS.join(", ")}`);
  const [endpoint, region, pathStyle] = PARAMETERS.map((name) => searchParams.get(name) || undefined);
  const server = endpoint === undefined ? undefined : URL.parse(endpoint);
  if (server !== undefined && (!server || !/^https?:$/.test(server.protocol) || server.search !== ""))
    throw new RangeError("needs an endpoint of the form https://HOST:PORT");
  if (endpoint?.includes("@")) throw new RangeError(NO_SECRETS);
  if (![undefined, "true", "false"].includes(pathStyle?.toLowerCase()))
    throw new RangeError("needs true or false for path-style");
  const prefix = decodeURIComponent(pathname)
    .split("/")
    .map((part) => part && `${part}/`)
    .join("");
  return {
    kind: "s3",
    url: `s3://${host}/${prefix}`.slice(0, -1) + (endpoint ? `?endpoint=${endpoint}` : ""),
    ...{ bucket: host, prefix, endpoint, region },
    isPathStyle: pathStyle === undefined ? undefined : pathStyle.toLowerCase() === "true",
  };
}
