import type { DependencyReport } from "../../services/model/dependency-report.js";

/** Keeps the messages about what fails at present. */
export class DependencyLog implements DependencyReport {
  readonly #failing = new Map<string, string>();

  get messages(): string[] {
    return [...this.#failing.values()];
  }

  failed(what: string, message: string): void {
    this.#failing.set(what, message);
  }

  works(what: string): void {
    this.#failing.delete(what);
  }
}
