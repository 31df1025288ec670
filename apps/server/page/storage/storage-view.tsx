import { useState } from 'preact/hooks'
import type { Storage } from '../../src/admin/live/update.js'
import { bytesText, countText } from '../../src/number-text.js'
import type { LiveState } from '../live.js'
import { Bar, Card } from '../parts/card.js'
import { NodeName } from '../parts/node-name.js'
import { BitcaskStorage } from './bitcask-storage.js'
import { BucketsCard } from './buckets-card.js'
import { LsmStorage } from './lsm-storage.js'
import { TasksCard } from './tasks-card.js'

export function StorageView({ live: { nodes, self, at } }: { live: LiveState }) {
  const [chosen, setChosen] = useState(self)
  const { storage, tasks } = nodes.find(({ node }) => node === chosen) ?? {}
  const Backend = storage !== undefined && 'lsm.debtBytes' in storage.details ? LsmStorage : BitcaskStorage
  return (
    <>
      {nodes.length > 1 && (
        <div class="row">
          {nodes.map(({ node }) => (
            <button key={node} type="button" aria-pressed={node === chosen} onClick={() => setChosen(node)}>
              <NodeName node={node} />
            </button>
          ))}
        </div>
      )}
      {storage === undefined ? (
        <p class="card empty">Node {chosen} does not answer.</p>
      ) : (
        <div class="columns">
          <Backend storage={storage} />
          <Disk storage={storage} />
        </div>
      )}
      <BucketsCard at={at} />
      {storage && tasks && <TasksCard tasks={tasks} at={at} />}
    </>
  )
}

function Disk({ storage: { keys, bucketKeys, diskBytes, disk } }: { storage: Storage }) {
  const count = countText(keys) + (bucketKeys === undefined ? '' : ` strong and ${countText(bucketKeys)} multi-master`)
  return (
    <Card title="Disk" hint="If it gets full, the node refuses writes. Reads and deletes still work.">
      <p>
        <span class="figure">{bytesText(diskBytes)}</span> for about {count} records, with space set aside for the log
      </p>
      {disk && (
        <div>
          <Bar part={disk.totalBytes - disk.freeBytes} of={disk.totalBytes} />
          <p class="hint">
            {bytesText(disk.freeBytes)} of {bytesText(disk.totalBytes)} are free on the whole disk.
          </p>
        </div>
      )}
    </Card>
  )
}
