import { durationText } from '../../src/number-text.js'
import type { Sibling } from '../api/value-encoding.js'
import { ConfirmButton } from '../parts/confirm-button.js'
import { JsonTree } from './json-tree.js'

interface SiblingsProps {
  siblings: Sibling[]
  /** Current time on the node's clock, in milliseconds since the epoch. */
  now: number
  /** Replaces all siblings with the given one. Without this callback, the siblings are read-only. */
  keep?: (sibling: Sibling) => Promise<string>
  onKept?: (outcome: string) => void
}

/** Shows a key's siblings: the values that were written concurrently. */
export function Siblings({ siblings, now, keep, onKept }: SiblingsProps) {
  return (
    <>
      <p class="notice">
        <b>This key has {siblings.length} siblings.</b> Their writers did not know of each other. All stay until you
        merge them, or keep one.
      </p>
      {siblings.map((sibling, i) => (
        <div key={i} class="sibling">
          <div class="row spread">
            <h3>
              Sibling {i + 1} <span class="hint">written {durationText(now - sibling.timestamp!)} ago</span>
            </h3>
            {keep && (
              <ConfirmButton
                label={`Keep only sibling ${i + 1}`}
                title={`Keep only sibling ${i + 1}`}
                consequence="The other values that are shown here are removed."
                action={() => keep(sibling)}
                onDone={onKept}
              />
            )}
          </div>
          <JsonTree text={sibling.text} />
        </div>
      ))}
    </>
  )
}
