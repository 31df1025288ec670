import { Histogram, Registry } from '@prometheus-io/client'
import { expect, test } from 'vitest'
import { histogramText } from './histogram-text.js'
import { storeMetric } from './node-metrics.js'

test.each([
  ['lsm.level0.tables', 3, 'caskade_store_lsm_level0_tables', 3],
  ['lsm.pausedMs', 1500, 'caskade_store_lsm_paused_seconds', 1.5],
  ['lsm.cacheBytes', 10, 'caskade_store_lsm_cache_bytes', 10],
  ['lsm.flush.count', 1, 'caskade_store_lsm_flush', 1],
])('the figure %s is a metric Prometheus takes', (detail, rawValue, name, value) => {
  expect(storeMetric(detail, rawValue)).toEqual({ name, value })
})

test('a histogram has the text that the Prometheus client gives it', async () => {
  const registry = new Registry()
  const [name, help] = ['wait_seconds', 'How long it took.']
  const labels = { route: '/a "b" \\ c\n', method: 'GET' }
  const theirs = new Histogram({
    name,
    help,
    labelNames: Object.keys(labels),
    buckets: [2e-6, 1],
    registers: [registry],
  })
  for (const seconds of [0.25, 0.5, 4]) theirs.observe(labels, seconds)
  const ours = histogramText(name, help, [
    {
      labels,
      count: 3,
      seconds: 4.75,
      upTo: [
        [2e-6, 0],
        [1, 2],
      ],
    },
  ])
  // The client puts `le` before the other labels.
  expect(ours).toBe((await registry.metrics()).replace(/\{(le="[^"]*"),(.*)\}/g, '{$2,$1}'))
})
