/** Returns the CSS variable with the colour of a node or chart line. Numbers start at 1. */
export const colorName = (number: number): string => `--color-${((number - 1) % 10) + 1}`
export const colorOf = (number: number): string => `var(${colorName(number)})`

export const Dot = ({ number }: { number: number }) => <span class="dot" style={{ background: colorOf(number) }} />

export const NodeName = ({ node }: { node: number }) => (
  <span class="name">
    <Dot number={node} />
    Node {node}
  </span>
)
