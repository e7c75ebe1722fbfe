/**
 * `make model`: searches the commit protocol, cold paths, appends in place and other programs in every scenario. With a PLANT it shows
 * what that mistake breaks.
 *
 *   make model SCENARIO="two writers" PLANT="no fence" SECONDS=60
 */
import { APPEND_PLANTS, APPEND_SCENARIOS, type AppendPlant } from "./appends/scenarios.js";
import { AppendSpace } from "./appends/space.js";
import { COLD_PLANTS, type ColdPlant } from "./cold/plants.js";
import { COLD_SCENARIOS } from "./cold/scenarios.js";
import { ColdSpace } from "./cold/space.js";
import { CommitSpace } from "./commit-space.js";
import { RIGHTS_PLANTS, RIGHTS_SCENARIOS, type RightsPlant, RightsSpace } from "./outside/rights-space.js";
import { OUTSIDE_PLANTS, OUTSIDE_SCENARIOS, type OutsidePlant } from "./outside/scenarios.js";
import { OutsideSpace } from "./outside/space.js";
import { PLANTS, type Plant } from "./plants.js";
import { SCENARIO_NAMES, scenario } from "./scenarios.js";
import { type Result, search } from "./search.js";

const { SCENARIO, PLANT, SECONDS = "60" } = process.env;
const limits = { timeMsMax: Number(SECONDS) * 1000 };

/** Prints a result. False when it is a failure. */
function tell(name: string, { states, isComplete, violation }: Result, missed: readonly string[] = []): boolean {
  const isVacuous = isComplete && missed.length > 0;
  if (violation) console.log([`${name}: ${violation.message}`, ...violation.steps].join("\n    "));
  else if (isVacuous) console.log(`${name}: never reaches: ${missed.join(", ")}`);
  else console.log(`${name}: ${states} states, ${isComplete ? "all of them" : "out of time"}: no promise broken`);
  return !violation && !isVacuous;
}

const isWanted = (name: string, plants: object): boolean =>
  (!SCENARIO || name === SCENARIO) && (!PLANT || PLANT in plants);

const results: boolean[] = [];
for (const name of SCENARIO_NAMES.filter((each) => isWanted(each, PLANTS))) {
  const plant = (PLANT || undefined) as Plant | undefined;
  results.push(tell(name, search(new CommitSpace(scenario(name, plant), plant), limits)));
}
for (const [name, cold] of Object.entries(COLD_SCENARIOS).filter(([each]) => isWanted(each, COLD_PLANTS))) {
  const space = new ColdSpace(cold, (PLANT || undefined) as ColdPlant | undefined);
  results.push(tell(name, search(space, limits), space.missed));
}
for (const [name, appends] of Object.entries(APPEND_SCENARIOS).filter(([each]) => isWanted(each, APPEND_PLANTS)))
  results.push(tell(name, search(new AppendSpace(appends, (PLANT || undefined) as AppendPlant | undefined), limits)));
for (const [name, outside] of Object.entries(OUTSIDE_SCENARIOS).filter(([each]) => isWanted(each, OUTSIDE_PLANTS)))
  results.push(tell(name, search(new OutsideSpace(outside, (PLANT || undefined) as OutsidePlant | undefined), limits)));
for (const [name, rights] of Object.entries(RIGHTS_SCENARIOS).filter(([each]) => isWanted(each, RIGHTS_PLANTS)))
  results.push(tell(name, search(new RightsSpace(rights, (PLANT || undefined) as RightsPlant | undefined), limits)));
if (results.length === 0) {
  const listed = (names: readonly string[]): string => names.map((name) => JSON.stringify(name)).join(", ");
  console.error(`The commit protocol. SCENARIO: ${listed(SCENARIO_NAMES)}\nPLANT: ${listed(Object.keys(PLANTS))}\n`);
  console.error(
    `Cold paths. SCENARIO: ${listed(Object.keys(COLD_SCENARIOS))}\nPLANT: ${listed(Object.keys(COLD_PLANTS))}`,
  );
  console.error(
    `\nAppends. SCENARIO: ${listed(Object.keys(APPEND_SCENARIOS))}\nPLANT: ${listed(Object.keys(APPEND_PLANTS))}`,
  );
  const [scenarios, plants] = [
    { ...OUTSIDE_SCENARIOS, ...RIGHTS_SCENARIOS },
    { ...OUTSIDE_PLANTS, ...RIGHTS_PLANTS },
  ];
  console.error(
    `\nOther programs and rights. SCENARIO: ${listed(Object.keys(scenarios))}\nPLANT: ${listed(Object.keys(plants))}`,
  );
  process.exit(2);
}
process.exitCode = results.includes(false) ? 1 : 0;
