import { countOf, countText, evictionText, latencyText } from '../../src/number-text.js'
import { kindNames } from '../../src/routing/request/operation-kinds.js'
import type { LiveState } from '../live.js'
import { Card, Tiles } from '../parts/card.js'
import { ClusterEvents } from '../parts/cluster-events.js'
import { Dot } from '../parts/node-name.js'
import { VisibleText } from '../parts/visible-text.js'
import { RingPicture } from '../ring/ring-picture.js'
import { linkTo } from '../route.js'
import { Chart, kindColor } from './chart.js'
import { FirstSteps } from './first-steps.js'
import { LatencyCard } from './latency-card.js'

const timeText = (ms: number) => (ms === 0 ? 'never' : new Date(ms).toLocaleString())

export function NowView({ live }: { live: LiveState }) {
  const { total, byKind, errorsPerSecond, nodes, history, ring, backup, eviction } = live
  const hasMultiMaster = nodes.some(({ storage }) => storage?.bucketKeys !== undefined)
  const alive = nodes.filter(({ state }) => state === 'alive').length
  return (
    <>
      <FirstSteps live={live} />
      <Tiles
        tiles={[
          ['Operations', countText(total.perSecond), 'per second, on all nodes'],
          [
            'Median latency',
            latencyText(total.p50Us),
            total.p99Us === undefined ? 'no operations now' : `99 % within ${latencyText(total.p99Us)}`,
          ],
          ['Errors', countText(errorsPerSecond), 'per second'],
          ['Nodes alive', `${alive} of ${nodes.length}`, `with ${countOf(ring.owners.length, 'partition')}`],
        ]}
      />
      <div class="columns wide-first">
        <div class="stack">
          <Card title="Operations per second">
            <Chart history={history} metric="perSecond" text={countText} />
          </Card>
          <LatencyCard history={history} />
          <ClusterEvents live={live} />
        </div>
        <div class="stack">
          <Card
            title="Who has which keys"
            hint="Each dot is a partition: a group of keys."
            actions={<a href={linkTo('ring')}>Open the ring</a>}
          >
            <RingPicture live={live} />
          </Card>
          {eviction !== undefined && (
            <Card title="Eviction">
              <p>It is {evictionText(eviction)}.</p>
              {hasMultiMaster && <p>Multi-master keys are neither counted nor evicted.</p>}
            </Card>
          )}
          {backup !== undefined && (backup.restorableAt !== 0 || backup.problems.length > 0) && (
            <Card title="Backup">
              <p>
                {backup.restorableAt === 0
                  ? 'No moment is restorable'
                  : `Restorable up to ${timeText(backup.restorableAt)}`}
                .
              </p>
              {backup.problems.map((problem) => (
                <p key={problem}>
                  <strong>Problem:</strong> <VisibleText text={problem} />
                </p>
              ))}
              <p>Last proven by a restore: {timeText(backup.provenAt)}.</p>
            </Card>
          )}
          <Card title="By kind">
            <table>
              <thead>
                <tr>
                  <th>Kind</th>
                  <th>Per second</th>
                  <th>Median</th>
                  <th>99 %</th>
                </tr>
              </thead>
              <tbody>
                {byKind.map(({ perSecond, p50Us, p99Us }, kind) => (
                  <tr key={kindNames[kind]}>
                    <th scope="row">
                      <span class="name">
                        <Dot number={kindColor(kind)} />
                        {kindNames[kind]}
                      </span>
                    </th>
                    <td>{countText(perSecond)}</td>
                    <td>{latencyText(p50Us)}</td>
                    <td>{latencyText(p99Us)}</td>
                  </tr>
                ))}
              </tbody>
            </table>
          </Card>
        </div>
      </div>
    </>
  )
}
