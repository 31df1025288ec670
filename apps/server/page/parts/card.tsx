import type { ComponentChildren } from 'preact'
import { VisibleText, visibleText } from './visible-text.js'

interface CardProps {
  title: string
  /** A short explanation of the card for new users. */
  hint?: string
  actions?: ComponentChildren
  children?: ComponentChildren
}

export function Card({ title, hint, actions, children }: CardProps) {
  return (
    <section class="card" aria-label={visibleText(title)}>
      <div>
        <div class="row spread">
          <h2>
            <VisibleText text={title} />
          </h2>
          {actions && <div class="row">{actions}</div>}
        </div>
        {hint && <p class="hint">{hint}</p>}
      </div>
      {children}
    </section>
  )
}

export function Tiles({ tiles }: { tiles: [name: string, value: string, hint: string][] }) {
  return (
    <dl class="tiles">
      {tiles.map(([name, value, hint]) => (
        <div class="card" key={name}>
          <dt>{name}</dt>
          <dd class="figure">{value}</dd>
          <dd class="hint">{hint}</dd>
        </div>
      ))}
    </dl>
  )
}

/** Lists named properties, omitting those without a value. */
export function PropertyList({ properties }: { properties: Record<string, ComponentChildren> }) {
  return (
    <dl class="facts">
      {Object.entries(properties).map(
        ([name, value]) =>
          value && (
            <div key={name}>
              <dt>{name}</dt>
              <dd>{value}</dd>
            </div>
          ),
      )}
    </dl>
  )
}

/** A purely decorative bar, which illustrates a number shown next to it. */
export const Bar = ({ part, of, color }: { part: number; of: number; color?: string }) => (
  <span class="bar">
    <span style={{ width: `${Math.min(100, (100 * part) / (of || 1))}%`, background: color }} />
  </span>
)

export const ErrorNotice = ({ text }: { text: string | undefined }) =>
  text === undefined ? null : (
    <p class="notice bad" role="alert">
      <VisibleText text={text} />
    </p>
  )
