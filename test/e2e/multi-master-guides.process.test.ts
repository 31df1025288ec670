import { multiMasterKind } from '@caskade/server/bucket-kinds'
import { test } from 'vitest'
import { guidesWithNode, runPage } from './page-run.js'

/** Guides that choose the kind of their default bucket. */
const strongOnly: readonly string[] = [
  // It starts its node with a multi-master default bucket.
  'docs/guides/buckets.md',
  // An import that follows its source writes transactions on any keys.
  'docs/guides/move-from-redis.md',
]

test.for(guidesWithNode.filter((page) => !strongOnly.includes(page)))('%s', (page, context) =>
  runPage(page, context, { kind: multiMasterKind }),
)
