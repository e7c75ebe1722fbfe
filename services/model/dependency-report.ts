/** Hears how something fares on which the replica depends, such as an issuer of tokens. `what` names it. */
export interface DependencyReport {
  /** `message` has the cause, and no secret. It may be repeated. */
  failed(what: string, message: string): void;
  works(what: string): void;
}
