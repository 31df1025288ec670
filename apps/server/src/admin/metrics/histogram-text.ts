/** A histogram's data for one label set. */
export interface Series {
  labels: Record<string, string>
  count: number
  seconds: number
  /** Upper bound and cumulative count of each bucket. */
  upTo: [seconds: number, count: number][]
}

const escaped = (value: string): string => value.replace(/[\\"]/g, '\\$&').replaceAll('\n', '\\n')

const labelText = (labels: Record<string, string>): string =>
  Object.entries(labels)
    .map(([label, value]) => `${label}="${escaped(value)}"`)
    .join(',')

/**
 * Formats a histogram in the Prometheus text format. This is needed because the client library's histograms cannot be set from
 * existing counts.
 */
export function histogramText(name: string, help: string, series: Iterable<Series>): string {
  let text = `# HELP ${name} ${help}\n# TYPE ${name} histogram\n`
  for (const { labels, count, seconds, upTo } of series) {
    for (const [bound, value] of [...upTo, ['+Inf', count]])
      text += `${name}_bucket{${labelText({ ...labels, le: String(bound) })}} ${value}\n`
    text += `${name}_sum{${labelText(labels)}} ${seconds}\n`
    text += `${name}_count{${labelText(labels)}} ${count}\n`
  }
  return text
}
