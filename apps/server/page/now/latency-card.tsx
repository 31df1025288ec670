import { useState } from 'preact/hooks'
import { latencyText } from '../../src/number-text.js'
import type { LiveState } from '../live.js'
import { Card } from '../parts/card.js'
import { Chart } from './chart.js'

const choices = [
  { metric: 'p50Us', name: 'Median', share: 'Half of the' },
  { metric: 'p99Us', name: '99 %', share: '99 of 100' },
] as const

export function LatencyCard({ history }: Pick<LiveState, 'history'>) {
  const [chosen, setChosen] = useState<(typeof choices)[number]>(choices[0])
  const actions = choices.map((each) => (
    <button key={each.name} type="button" aria-pressed={each === chosen} onClick={() => setChosen(each)}>
      {each.name}
    </button>
  ))
  return (
    <Card title="Latency" hint={`${chosen.share} operations were answered within this time.`} actions={actions}>
      <Chart history={history} metric={chosen.metric} text={latencyText} />
    </Card>
  )
}
