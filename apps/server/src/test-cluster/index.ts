// Entry point of `@caskade/server/testing`. See docs/guides/test-cluster.md.
export type { TestClusterOptions } from './options.js'
export { createTestCluster, type TestCluster } from './test-cluster.js'
export type { TestClusterNode } from './test-cluster-node.js'
