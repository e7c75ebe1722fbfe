import type { ComponentChildren } from "preact";
import { useEffect } from "preact/hooks";

interface Titled {
  readonly title: string;
  readonly actions?: ComponentChildren;
  readonly children?: ComponentChildren;
}

export function PageHead({ title, actions, children }: Titled) {
  useEffect(() => {
    document.title = `${title} · Safefile`;
  }, [title]);
  return (
    <div class="page-head">
      <div>
        <h1>{title}</h1>
        {children && <p class="muted">{children}</p>}
      </div>
      <div class="actions">{actions}</div>
    </div>
  );
}

export const Card = ({ title, actions, children }: Titled) => (
  <section class="card" aria-label={title}>
    <div class="card-head">
      <h2>{title}</h2>
      {actions && <div class="actions">{actions}</div>}
    </div>
    {children}
  </section>
);

export const Figure = ({ title, value, children }: Titled & { value: string }) => (
  <div class="card figure">
    <dt>{title}</dt>
    <dd class="value">{value}</dd>
    {children && <dd class="muted">{children}</dd>}
  </div>
);

/** Links between the views of a page. `links` has them by their texts. */
export const Tabs = ({ label, current, links }: { label: string; current: string; links: Record<string, string> }) => (
  <nav class="tabs" aria-label={label}>
    {Object.entries(links).map(([text, href]) => (
      <a key={text} href={href} aria-current={text === current}>
        {text}
      </a>
    ))}
  </nav>
);
