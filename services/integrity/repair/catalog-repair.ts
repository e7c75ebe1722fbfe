import { salvagedCatalog } from "../../history/catalog/salvage.js";
import type { CatalogState } from "../../history/catalog/state.js";
import { CATALOG_DIRECTORY, copiesOfTable } from "../../history/catalog/table-format.js";
import type { Manifests } from "../../history/manifest/manifests.js";
import { keepFound } from "../../storage/protocol/found.js";
import type { Volume } from "../../volume/volume.js";
import { listed } from "./files.js";
import type { Report } from "./report.js";

/** Makes the tables of the catalog whole again, or builds the catalog anew from what is left of them. */
export class CatalogRepair {
  private constructor(
    private readonly volume: Volume,
    private readonly manifests: Manifests,
    private readonly before: CatalogState,
    /** The catalog after the repair. */
    readonly catalog: CatalogState,
    private readonly losses: readonly string[],
  ) {}

  static async plan(volume: Volume, manifests: Manifests, before: CatalogState, mayLackPaths: boolean) {
    let isWhole = true;
    for (const table of before.tables) isWhole &&= (await manifests.tables.badCopiesOf(table)).length < 2;
    const { catalog = before, losses = [] } =
      isWhole && !mayLackPaths ? {} : await salvagedCatalog(before, manifests.tables, mayLackPaths);
    return new CatalogRepair(volume, manifests, before, catalog, losses);
  }

  reportLosses(report: Report): void {
    for (const loss of this.losses) report.lose(loss);
  }

  /**
   * Call this before a new manifest counts, and `isLost` if the last one is lost. The tables that only the lost one has
   * listed go to `found/`, since the sweep would remove them.
   */
  async keepUnlisted(isLost: boolean, report: Report): Promise<void> {
    const own = new Set(this.before.tables.flatMap(copiesOfTable));
    const files = (isLost ? await listed(this.volume, CATALOG_DIRECTORY) : []).map(
      (leaf) => `${CATALOG_DIRECTORY}/${leaf}`,
    );
    const others = files.filter((file) => !own.has(file));
    if (others.length === 0) return;
    await report.step(
      `move ${others.length} files of tables of snapshots that no manifest lists to found/`,
      async () => {
        for (const file of others) await keepFound(this.volume, file);
      },
    );
  }

  /** Call this when the manifest is whole. `isInstalled` says that it already has the new catalog. */
  async run(isInstalled: boolean, report: Report): Promise<void> {
    const { manifests, before, catalog } = this;
    if (catalog !== before) {
      const write = () => manifests.update((now) => ({ ...now, catalog }));
      if (!isInstalled)
        await report.step("write the tables of snapshots anew, one of which is damaged or missing", write);
      return;
    }
    for (const table of before.tables)
      for (const copy of await manifests.tables.badCopiesOf(table))
        await report.step(`write ${copy} again from its other copy`, () => manifests.tables.renew(table, copy));
  }
}
