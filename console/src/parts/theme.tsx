import { Moon, Sun } from "lucide-preact";
import { useEffect, useState } from "preact/hooks";
import { Kept } from "../data/kept.js";

const system = matchMedia("(prefers-color-scheme: dark)");
/** Empty while the console follows the system. */
const chosen = new Kept("localStorage", "safefile.theme");
const CHANGED = "safefile-theme";

const isDarkNow = (): boolean => (chosen.value ? chosen.value === "dark" : system.matches);

function apply(): void {
  document.documentElement.style.colorScheme = chosen.value;
  dispatchEvent(new Event(CHANGED));
}
system.addEventListener("change", apply);
apply();

export function useIsDark(): boolean {
  const [isDark, setIsDark] = useState(isDarkNow);
  useEffect(() => {
    const update = () => setIsDark(isDarkNow());
    addEventListener(CHANGED, update);
    update();
    return () => removeEventListener(CHANGED, update);
  }, []);
  return isDark;
}

export function ThemeButton() {
  const isDark = useIsDark();
  const other = isDark ? "light" : "dark";
  const toggle = (): void => {
    chosen.value = isDark === system.matches ? other : "";
    apply();
  };
  const label = `Use the ${other} theme`;
  return (
    <button type="button" class="quiet" onClick={toggle} aria-label={label} title={label}>
      {isDark ? <Sun /> : <Moon />}
    </button>
  );
}
