import { bucketCells, bucketColumns, moveText, withDefaultBucket } from '../../src/admin/bucket-text.js'
import { listBuckets } from '../api/node.js'
import { Card, ErrorNotice } from '../parts/card.js'
import { VisibleText } from '../parts/visible-text.js'
import { useRequest } from '../use-request.js'

export function BucketsCard({ at }: { at: number }) {
  const { value: buckets, error } = useRequest(listBuckets, [Math.floor(at / 2000)])
  return (
    <Card
      title="Buckets"
      hint="A key belongs to the bucket with the longest matching prefix. A multi-master key has N replicas, of which a read needs R and a write W."
    >
      <ErrorNotice text={error} />
      {buckets?.map(
        ({ prefix, move }) =>
          move && (
            <p key={prefix} role="status">
              <VisibleText text={moveText(prefix, move)} />
            </p>
          ),
      )}
      {buckets && (
        // biome-ignore lint/a11y/noNoninteractiveTabindex: the keyboard must be able to scroll the table
        <section class="wide-table" aria-label="Settings of the buckets" tabIndex={0}>
          <table>
            <thead>
              <tr>
                {bucketColumns.map((title) => (
                  <th key={title}>{title}</th>
                ))}
              </tr>
            </thead>
            <tbody>
              {withDefaultBucket(buckets).map((bucket) => (
                <tr key={bucket.prefix}>
                  {bucketCells(bucket).map((text, i) =>
                    i === 0 ? (
                      <th key={bucketColumns[i]} scope="row">
                        <VisibleText text={text} />
                      </th>
                    ) : (
                      <td key={bucketColumns[i]}>{text}</td>
                    ),
                  )}
                </tr>
              ))}
            </tbody>
          </table>
        </section>
      )}
    </Card>
  )
}
