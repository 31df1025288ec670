import { useState } from 'preact/hooks'
import { keyText } from '../../src/admin/live/update.js'
import { countOf } from '../../src/number-text.js'
import { explainKey } from '../api/record-reads.js'
import type { LiveState } from '../live.js'
import { Card, ErrorNotice } from '../parts/card.js'
import { ClusterEvents } from '../parts/cluster-events.js'
import { KeyReplicas } from '../parts/key-replicas.js'
import { useRoute } from '../route.js'
import { useRequest } from '../use-request.js'
import { NodeList } from './node-list.js'
import { RingPicture } from './ring-picture.js'

export function RingView({ live }: { live: LiveState }) {
  const [key, setKey] = useState(useRoute().key ?? '')
  const [chosen, setChosen] = useState<number>()
  const choose = (node: number) => setChosen(node === chosen ? undefined : node)
  const { value: explanation, error } = useRequest(
    async () => (key === '' ? undefined : explainKey(key)),
    [key, live.at],
  )
  const hint = `Each key belongs to one of ${countOf(live.ring.owners.length, 'partition')}. Each dot is a partition, in the color of the node that leads it and answers for its keys. In a cluster others keep copies, and take over if it dies.`
  return (
    <div class="columns wide-first">
      <Card title="The ring" hint={hint}>
        <RingPicture live={live} chosen={chosen} onChoose={choose} partition={explanation?.partition} />
        {live.nodes.length > 1 && (
          <p class="legend hint">
            {chosen === undefined
              ? 'Choose a node to see its copies. The ticks outside are the places of the nodes on the hash ring.'
              : `Node ${chosen} leads the large dots, and has copies of the small ones.`}
          </p>
        )}
      </Card>
      <div class="stack">
        <Card title="Where is a key?">
          <input
            type="search"
            aria-label="Key"
            placeholder="Type any key, such as user:1"
            autocapitalize="off"
            spellcheck={false}
            value={keyText(key)}
            onInput={({ currentTarget }) => setKey(encodeURIComponent(currentTarget.value))}
          />
          <ErrorNotice text={error} />
          {explanation && <KeyReplicas explanation={explanation} />}
        </Card>
        <NodeList live={live} chosen={chosen} onChoose={choose} />
        <ClusterEvents live={live} />
      </div>
    </div>
  )
}
