/** Receives the health of an external dependency, such as a token issuer. `what` names the dependency. */
export interface DependencyReport {
  /** `message` gives the cause and holds no secret. The same failure may be reported repeatedly. */
  failed(what: string, message: string): void;
  works(what: string): void;
}
