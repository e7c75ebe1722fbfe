/** A text that the browser keeps. Where storage is turned off, it lasts until the page is loaded again. */
export class Kept {
  private text = "";

  constructor(
    private readonly storage: "localStorage" | "sessionStorage",
    private readonly key: string,
  ) {
    try {
      this.text = window[storage].getItem(key) ?? "";
    } catch {
      // Storage is turned off.
    }
  }

  get value(): string {
    return this.text;
  }

  set value(text: string) {
    this.text = text;
    try {
      if (text === "") window[this.storage].removeItem(this.key);
      else window[this.storage].setItem(this.key, text);
    } catch {
      // Storage is turned off.
    }
  }
}
