import assert from "node:assert/strict";
import { hash, X509Certificate } from "node:crypto";
import { existsSync, readFileSync } from "node:fs";
import path from "node:path";
import type { TestContext } from "node:test";
import axe from "axe-core";
import { chromium, type Locator, type Page } from "playwright-core";
import type { Cleanup } from "../support/cleanup.js";
import { fieldNamesIn } from "./api-names.js";

export const CHROMIUM = (process.env.PATH ?? "")
  .split(":")
  .flatMap((directory) => ["chromium", "chromium-browser", "google-chrome"].map((name) => path.join(directory, name)))
  .find((file) => existsSync(file));
export const whyNoBrowser = CHROMIUM ? false : "Chromium is not installed";

/** The directory for the pictures of the docs. Without it, none are made. SAFEFILE_TEST_LOOKS=all makes every one. */
export const PICTURES = process.env.SAFEFILE_TEST_PICTURES;

const DESKTOP = { width: 1280, height: 760 };
const LOOKS = {
  phone: { colorScheme: "light", viewport: { width: 375, height: 760 } },
  dark: { colorScheme: "dark", viewport: DESKTOP },
  light: { colorScheme: "light", viewport: DESKTOP },
} as const;

/** The browser lives where it is about noon, so that "yesterday" does not change during a test. */
export const HOURS_AHEAD = 12 - new Date().getUTCHours();

/** A tab of headless Chromium. Controls are found by role and name, as a screen reader finds them. */
export class Tab {
  /** Errors of scripts, breaches of the content security policy, and requests to other servers. */
  readonly faults: string[] = [];
  /** The requests that Chromium has given up, with its reason, which a page never learns. */
  private readonly lost: string[] = [];

  private constructor(
    readonly page: Page,
    private readonly url: string,
  ) {
    page.setDefaultTimeout(60_000);
    page.on("pageerror", (error) => this.faults.push(String(error.stack)));
    page.on("console", (line) => /Security Policy|Trusted/.test(line.text()) && this.faults.push(line.text()));
    page.on("request", (sent) => sent.url().replace("blob:", "").startsWith(url) || this.faults.push(sent.url()));
    page.on("requestfailed", (sent) => {
      const reason = sent.failure()?.errorText;
      if (reason !== "net::ERR_ABORTED") this.lost.push(`${reason} ${sent.url()}`);
    });
  }

  /** With `trusted`, the file of a certificate, the browser accepts only servers with that key. Otherwise, any. */
  static async open(cleanup: Cleanup, url: string, executablePath = CHROMIUM, trusted?: string): Promise<Tab> {
    const args = ["--disable-gpu", "--no-proxy-server", "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1"];
    if (trusted) {
      const key = new X509Certificate(readFileSync(trusted)).publicKey.export({ type: "spki", format: "der" });
      args.push(`--ignore-certificate-errors-spki-list=${hash("sha256", key, "base64")}`);
    }
    const browser = await chromium.launch({
      executablePath,
      args: [...args, "--font-render-hinting=none", "--disable-lcd-text"],
    });
    cleanup.defer(() => browser.close());
    // The signs in these names are the other way round.
    const timezoneId = `Etc/GMT${HOURS_AHEAD > 0 ? "-" : "+"}${Math.abs(HOURS_AHEAD)}`;
    const page = await browser.newPage({ ...LOOKS.light, ignoreHTTPSErrors: !trusted, timezoneId, locale: "en-GB" });
    await page.addInitScript(
      'window.shownHash = location.hash; addEventListener("hashchange", () => { window.shownHash = location.hash; });',
    );
    return new Tab(page, url);
  }

  /**
   * Makes subtests that fail on any of `faults` and on a field name of the API in their last page, and that tell what the
   * page showed when they fail. Each step begins where the last one ended, so the first failure ends the parent test, too.
   */
  stepsOf(parent: TestContext): (name: string, act: () => Promise<void>) => Promise<void> {
    return async (name, act) => {
      let failure: unknown = "The step did not end in time.";
      await parent.test(name, async (t) => {
        try {
          await act();
          assert.deepEqual(this.faults.splice(0), []);
          assert.deepEqual(fieldNamesIn(await this.page.locator("body").ariaSnapshot()), []);
          failure = undefined;
        } catch (error) {
          failure = error;
          const shown = await this.page.locator("body").ariaSnapshot();
          t.diagnostic(`${this.faults.join("\n")}\n${shown.slice(0, 4_000)}`);
          throw error;
        }
      });
      const lost = this.lost.splice(0);
      if (failure !== undefined) assert.fail([`The step "${name}" failed.`, ...lost.slice(-5), failure].join("\n"));
    };
  }

  async signIn(token: string): Promise<void> {
    await this.page.getByLabel("Token", { exact: true }).fill(token);
    await this.press("Sign in");
  }

  async visit(route: string): Promise<void> {
    await this.page.goto(`${this.url}#/${route}`);
    await this.arrives();
  }

  async follow(name: string, within: Page | Locator = this.page): Promise<void> {
    await within.getByRole("link", { name, exact: true }).click();
    await this.arrives();
  }

  /** A click ends before `hashchange` fires. Until then the old page is shown, and may have the text that a test awaits. */
  private async arrives(): Promise<void> {
    await this.page.evaluate(`new Promise((resolve) => {
      const look = () => (window.shownHash === location.hash ? resolve() : setTimeout(look, 5));
      look();
    })`);
  }

  press(name: string): Promise<void> {
    return this.page.getByRole("button", { name, exact: true }).click();
  }

  sees(text: string | RegExp, within: Locator | Page = this.page): Promise<void> {
    return within.getByText(text).filter({ visible: true }).first().waitFor();
  }

  row(hasText: string | RegExp): Locator {
    return this.page.getByRole("row").filter({ hasText });
  }

  private async photograph(file: string, isWhole: boolean): Promise<void> {
    // A feed is cut after its first entries.
    const parts = "main .card:not(.card .card), .feed > li:nth-child(-n + 4)";
    const bottom = `Math.ceil(scrollY + [...document.querySelectorAll("${parts}")].at(-1).getBoundingClientRect().bottom)`;
    // So is a long table.
    const heightMax = (await this.page.getByRole("row").count()) > 40 ? 900 : Number.POSITIVE_INFINITY;
    if (isWhole)
      await this.page.setViewportSize({
        ...DESKTOP,
        height: Math.min(heightMax, Math.max(440, 24 + (await this.page.evaluate<number>(bottom)))),
      });
    await this.page.screenshot({ path: file, caret: "initial" });
  }

  /** A picture of a part of the page, for the docs. */
  async portray(name: string, part: Locator): Promise<void> {
    if (PICTURES) await part.screenshot({ path: path.join(PICTURES, `${name}.png`), caret: "initial" });
  }

  /** Checks accessibility and width in both themes and on a phone. The docs show the variants named in `pictured`. */
  async inspect(name: string, ...pictured: (keyof typeof LOOKS)[]): Promise<void> {
    const { page } = this;
    await page.locator(".loading").first().waitFor({ state: "detached" });
    await page.mouse.move(0, 0);
    if (await page.evaluate("!window.axe")) await page.evaluate(axe.source);
    for (const [look, { colorScheme, viewport }] of Object.entries(LOOKS)) {
      await page.emulateMedia({ colorScheme });
      await page.setViewportSize(viewport);
      // Charts take their new size in the next frames.
      for (let frame = 0; frame < 3; frame += 1) await page.evaluate("new Promise(requestAnimationFrame)");
      if (PICTURES && (process.env.SAFEFILE_TEST_LOOKS === "all" || pictured.some((each) => each === look)))
        await this.photograph(path.join(PICTURES, `${name}-${look}.png`), viewport === DESKTOP);
      const options = JSON.stringify({ preload: false, ...(look === "dark" && { runOnly: ["color-contrast"] }) });
      const found = await page.evaluate<axe.Result[]>(`axe.run(${options}).then((result) => result.violations)`);
      const problems = found.flatMap(({ id, nodes }) =>
        nodes.map((node) => `${id}: ${node.html} ${node.failureSummary}`),
      );
      assert.deepEqual(problems, [], `${name}, ${look}`);
      const tooWide = `[...document.querySelectorAll("html, .card:not(:has(.plot)), dialog")]
        .filter((each) => each.scrollWidth > each.clientWidth).map((each) => each.outerHTML.slice(0, 200))`;
      assert.deepEqual(await page.evaluate(tooWide), [], `${name}, ${look}: too wide`);
    }
  }
}
