// A Jest test whose hook times out. The start then completes, and nothing can close the cluster.
const { writeFileSync } = require('node:fs')
const { startCluster } = require('@naru/testing')

beforeAll(async () => {
  const cluster = await startCluster()
  writeFileSync('unclosed.json', JSON.stringify(cluster))
}, 1)

test('is never run', () => {})
