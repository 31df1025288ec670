import { spawnSync } from 'node:child_process'
import { test } from 'vitest'
import { pagesWithoutCluster, runPage } from './page-run.js'

test.for(pagesWithoutCluster)('%s', runPage)

const hasValkey = spawnSync('valkey-server', ['--version']).status === 0

test.skipIf(!hasValkey)('docs/guides/move-from-redis.md with Valkey', (context) =>
  runPage('docs/guides/move-from-redis.md', context, { redisProgram: 'valkey-server' }),
)
