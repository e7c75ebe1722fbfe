import { execFileSync } from "node:child_process";
import { rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import type { Cleanup } from "./cleanup.js";
import { giveToOrdinaryUser, ordinaryTemp } from "./ordinary-user.js";

/** A certificate and its key, as files in PEM. */
export interface Pair {
  readonly cert: string;
  readonly key: string;
}

export interface Wanted {
  /** Such as "/CN=alice". */
  readonly subject?: string;
  /** Such as ["URI:spiffe://acme.example/ns/ci"]. A value may hold any character. */
  readonly names?: readonly string[];
  /** 0 makes a certificate that has expired already. */
  readonly days?: number;
}

const NEW_KEY = ["-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes"];

/** An authority that signs certificates for one test, with openssl. Its files vanish with the test. */
export class Authority {
  readonly #directory = ordinaryTemp(path.join(tmpdir(), "safefile-authority-"));
  readonly #own: Pair;
  #count = 0;

  constructor(cleanup: Cleanup, name = "Test authority", above?: Pair) {
    cleanup.defer(async () => rmSync(this.#directory, { recursive: true, force: true }));
    this.#own = this.#next();
    const usage = ["-addext", "basicConstraints=critical,CA:TRUE", "-addext", "keyUsage=keyCertSign"];
    if (above) usage.push("-CA", above.cert, "-CAkey", above.key);
    this.#openssl("req", "-x509", ...NEW_KEY, "-subj", `/CN=${name}`, ...usage, "-days", "2", ...this.#into(this.#own));
  }

  /** The file with the authority's certificate. */
  get ca(): string {
    return this.#own.cert;
  }

  /** Signs a certificate. */
  issue({ subject = "/", names = [], days = 1 }: Wanted): Pair {
    const pair = this.#next();
    const request = `${pair.cert}.csr`;
    const extensions = `${pair.cert}.ext`;
    const types = names.map((name) => [name.slice(0, name.indexOf(":")), name.slice(name.indexOf(":") + 1)]);
    const lines = types.map(([type, value], at) => `${type}.${at} = ${value?.replaceAll("\\", "\\\\")}`);
    // Without any extension it would be a certificate of version 1, which rustls refuses.
    const others = names.length > 0 ? `subjectAltName = @names\n[names]\n${lines.join("\n")}\n` : "";
    writeFileSync(extensions, `basicConstraints = CA:FALSE\n${others}`);
    this.#openssl("req", "-new", ...NEW_KEY, "-utf8", "-subj", subject, "-keyout", pair.key, "-out", request);
    const signer = ["-CA", this.#own.cert, "-CAkey", this.#own.key, "-days", String(days), "-extfile", extensions];
    this.#openssl("x509", "-req", "-in", request, ...signer, "-out", pair.cert);
    // Only its owner may read a key.
    giveToOrdinaryUser(pair.key);
    return pair;
  }

  /** An authority whose certificate this one has signed. */
  intermediate(cleanup: Cleanup, name: string): Authority {
    return new Authority(cleanup, name, this.#own);
  }

  /** The certificate of a server at 127.0.0.1 and localhost. */
  issueForServer(): Pair {
    return this.issue({ subject: "/CN=safefile", names: ["DNS:localhost", "IP:127.0.0.1"] });
  }

  #next(): Pair {
    this.#count += 1;
    const stem = path.join(this.#directory, String(this.#count));
    return { cert: `${stem}.pem`, key: `${stem}.key` };
  }

  readonly #into = ({ cert, key }: Pair): string[] => ["-keyout", key, "-out", cert];

  #openssl(...values: string[]): void {
    execFileSync("openssl", values, { stdio: "pipe" });
  }
}
