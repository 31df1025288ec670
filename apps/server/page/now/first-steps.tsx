import type { LiveState } from '../live.js'
import { Card } from '../parts/card.js'
import { linkTo } from '../route.js'
import { ExampleRequests } from './example-requests.js'

/** Suggests first steps in the demo, or on a single node that has never been written to. */
export function FirstSteps({ live: { isDemo, nodes } }: { live: LiveState }) {
  if (isDemo)
    return (
      <section class="card row spread" aria-label="Demo">
        <p>
          <b>This is a demo.</b> Send some requests, <a href={linkTo('keys')}>change a key</a>, then{' '}
          <a href={linkTo('ring')}>kill a node</a> and see what the others do.
        </p>
        <ExampleRequests />
      </section>
    )
  const [{ storage, resp, tls } = {}] = nodes
  if (nodes.length !== 1 || storage?.wasWritten !== false) return null
  return (
    <Card title="This node has no keys yet">
      <p>
        <a href={linkTo('keys')}>Write one here</a>, or with{' '}
        <code>
          redis-cli {tls?.resp === resp && '--tls --cacert FILE '}-p {resp?.split(':').at(-1)} SET greeting hello
        </code>
        . To see a cluster of three nodes on this machine, run <code>caskade demo</code>.
      </p>
    </Card>
  )
}
