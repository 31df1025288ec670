import { multiMasterKind } from '@caskade/server/bucket-kinds'
import { test } from 'vitest'
import { guidesWithNode, runPage } from './page-run.js'

/** Guides that say that they start with a strong default bucket. */
const strongOnly: readonly string[] = [
  // It makes the default bucket multi-master itself.
  'docs/guides/buckets.md',
  // It serves the directory of an embedded store.
  'docs/guides/grow-and-shrink.md',
  // An import that follows its source writes transactions on any keys.
  'docs/guides/move-from-redis.md',
]

test.for(guidesWithNode.filter((page) => !strongOnly.includes(page)))('%s', (page, context) =>
  runPage(page, context, { kind: multiMasterKind }),
)
