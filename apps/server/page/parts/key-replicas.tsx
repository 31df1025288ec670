import type { Explanation } from '../../src/admin/cluster-schema.js'
import { NodeName } from './node-name.js'
import { VisibleText } from './visible-text.js'

function roleOf({ state, leads, complete }: Explanation['copies'][number]): string {
  if (state !== 'alive') return state === 'dead' ? 'dead' : 'does not answer'
  return leads ? 'leads' : complete ? 'has a copy' : 'is getting a copy'
}

/** Shows how a key maps to its slot, partition and replicas, and which record version each replica holds. */
export function KeyReplicas({
  explanation: { slot, partition, leader, copies, bucket },
}: {
  explanation: Explanation
}) {
  return (
    <>
      <ol class="steps">
        <li>
          hashes to <b>slot {slot}</b>
        </li>
        <li>
          lies in <b>partition {partition}</b>
        </li>
        {bucket && (
          <li>
            is in the {bucket.kind}{' '}
            <b>
              {bucket.prefix === '' ? (
                'default bucket'
              ) : (
                <>
                  bucket <VisibleText text={bucket.prefix} />
                </>
              )}
            </b>
          </li>
        )}
        {bucket?.kind !== 'multi-master' && (
          <li>
            is led by{' '}
            <b>
              <NodeName node={leader} />
            </b>
          </li>
        )}
      </ol>
      <table>
        <thead>
          <tr>
            <th>Replica</th>
            <th>Role</th>
            <th>Version</th>
          </tr>
        </thead>
        <tbody>
          {copies.map((replica) => (
            <tr key={replica.node}>
              <th scope="row">
                <NodeName node={replica.node} />
              </th>
              <td>{roleOf(replica)}</td>
              <td>{replica.record?.version ?? (replica.complete ? 'no record' : '–')}</td>
            </tr>
          ))}
        </tbody>
      </table>
    </>
  )
}
