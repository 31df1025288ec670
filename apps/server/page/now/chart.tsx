import 'uplot/dist/uPlot.min.css'
import { useLayoutEffect, useRef, useState } from 'preact/hooks'
import uPlot from 'uplot'
import type { Rate } from '../../src/admin/live/update.js'
import { clockText } from '../../src/number-text.js'
import { kindNames } from '../../src/routing/request/operation-kinds.js'
import type { LiveState } from '../live.js'
import { colorName, Dot } from '../parts/node-name.js'

interface ChartProps {
  history: LiveState['history']
  metric: keyof Rate
  text: (value: number) => string
}

const height = 170
const secondsMin = 20
const font = '11px Inter, system-ui, sans-serif'
const css = (name: string) => getComputedStyle(document.body).getPropertyValue(name)

/**
 * Returns the palette index for an operation kind's chart line. Indexes 1 to 3 are reserved for the colours of the
 * first three nodes.
 */
export const kindColor = (kind: number): number => 4 + kind

function optionsOf(text: ChartProps['text'], onHover: (index: number | null) => void): uPlot.Options {
  const axis = { font, stroke: ({ root }: uPlot) => getComputedStyle(root).color, ticks: { show: false } }
  return {
    width: 0,
    height,
    padding: [8, 24, 0, 0],
    legend: { show: false },
    cursor: { y: false, drag: { x: false } },
    hooks: { setCursor: [({ cursor }) => onHover(cursor.idx ?? null)] },
    scales: {
      x: {
        range: ({ data: [times] }) => {
          const last = times[times.length - 1] ?? Date.now() / 1000
          return [Math.min(times[0] ?? last, last - secondsMin), last]
        },
      },
      y: { range: (_, __, max) => [0, Math.max(5, 1.15 * (max ?? 0))] },
    },
    axes: [
      {
        ...axis,
        size: 24,
        space: 90,
        grid: { show: false },
        values: (_, times) => times.map((time) => clockText(1000 * time)),
      },
      { ...axis, size: 60, grid: { stroke: '#8693a830', width: 1 }, values: (_, values) => values.map(text) },
    ],
    series: [
      {},
      ...kindNames.map((_, kind) => {
        const stroke = () => css(colorName(kindColor(kind)))
        return { stroke, fill: () => `${stroke()}0c`, width: 2, points: { show: true, size: 3, space: 0 } }
      }),
    ],
  }
}

/** Plots a metric over time, with one line for each operation kind that has occurred. */
export function Chart({ history, metric, text }: ChartProps) {
  const element = useRef<HTMLDivElement>(null)
  const plot = useRef<uPlot>(null)
  const [hoveredIndex, setHoveredIndex] = useState<number | null>(null)
  const isUsed = (kind: number) => history.some(({ byKind }) => byKind[kind]!.perSecond > 0)
  useLayoutEffect(() => {
    const created = new uPlot(optionsOf(text, setHoveredIndex), undefined, element.current!)
    const observer = new ResizeObserver(([entry]) => created.setSize({ width: entry!.contentRect.width, height }))
    observer.observe(element.current!)
    plot.current = created
    return () => {
      observer.disconnect()
      created.destroy()
    }
  }, [text])
  useLayoutEffect(() => {
    const lineOf = (kind: number) =>
      isUsed(kind) ? history.map(({ byKind }) => byKind[kind]![metric] ?? null) : history.map(() => null)
    plot.current!.setData([history.map(({ at }) => at / 1000), ...kindNames.map((_, kind) => lineOf(kind))])
  }, [history, metric])
  return (
    <div role="img" aria-label="A chart of the last two minutes. The table By kind has the latest figures.">
      <div ref={element} class="chart" style={{ height: `${height}px` }} />
      <div class="legend hint">
        {kindNames.map((name, kind) => {
          const value = history[hoveredIndex ?? -1]?.byKind[kind]?.[metric]
          return (
            isUsed(kind) && (
              <span key={name} class="name">
                <Dot number={kindColor(kind)} />
                {name} {value !== undefined && <b>{text(value)}</b>}
              </span>
            )
          )
        })}
      </div>
    </div>
  )
}
