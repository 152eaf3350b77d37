import { expect, it } from 'vitest'
import { TestCluster } from '../testing/cluster.ts'
import { imbalancedPartitions } from './preferred-leaders.ts'

it('lists a partition once its preferred replica is able to lead again', () => {
  const cluster = new TestCluster(1, 2, 3)
  const imbalanced = () =>
    [...imbalancedPartitions(cluster.image)].map(({ partition }) => partition)
  cluster.topic([1, 2, 3])
  expect(imbalanced()).toEqual([])
  cluster.fence(1)
  expect(imbalanced()).toEqual([])
  cluster.unfence(1)
  // The preferred replica must rejoin the ISR first.
  expect(imbalanced()).toEqual([])
  cluster.propose([2, 3, 1])
  expect(imbalanced()).toEqual([0])
})
