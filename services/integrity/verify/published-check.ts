import { isOperationId } from "../../model/operation.js";
import { isWithin } from "../../model/path.js";
import { changeOf } from "../../model/record.js";
import { obstacleAndRemedyOf } from "../../storage/protocol/client-error.js";
import { isDamage } from "../../storage/protocol/heads.js";
import { namesIn } from "../../storage/protocol/names.js";
import { UnpublishedError } from "../../storage/protocol/unpublished.js";
import type { Finding } from "./finding.js";
import type { VerifyScope } from "./scope.js";

/** Finds committed changes that their live paths do not show. Like a read of such a path, it first tries to publish them. */
export async function* checkPublished({ volume, resolver, tree }: VerifyScope): AsyncGenerator<Finding> {
  for (const operation of (await namesIn(volume, "committed")).filter(isOperationId)) {
    try {
      await resolver.finish(operation);
    } catch (error) {
      // The check of its journal reports a damaged record.
      if (isDamage(error)) continue;
      if (!(error instanceof UnpublishedError)) throw error;
      const message = `This revision is committed, but the path does not show it. ${obstacleAndRemedyOf(error)} It is published once that is corrected.`;
      for (const path of error.paths.filter((each) => isWithin(each, tree)))
        yield { problem: "MISSING", path, revision: changeOf(error.record, path)?.revision ?? 0, message };
    }
  }
}
