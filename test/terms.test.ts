// Four everyday words are technical terms here, each with one meaning. A file that uses such a word
// for something else misleads whoever searches for the feature. See docs/reference/GLOSSARY.md.
import { expect, it } from 'vitest'
import { sourceFiles } from './support/sources.ts'

/** `areas` are the prefixes of the paths that may contain the word, without `packages/`. */
const terms = [
  {
    word: /\bhistor(y|ies)\b/,
    meaning: 'the life of a cluster since it last went back in time',
    areas: [
      'common/model/',
      'core/metadata/src/restore/',
      'sdk/client/src/history/',
      'tools/simulator/src/disasters/',
      'tools/simulator/src/mutations/',
    ],
  },
  {
    word: /\b(holds?|held)\b/,
    meaning: 'the wait of a restored cluster to take over its object store',
    areas: ['server/tiering/src/restore/'],
  },
  {
    word: /\bmirror/,
    meaning: 'the replication of topics between clusters',
    areas: [
      'apps/cli/',
      'apps/console/ui/pages/mirrors/',
      'apps/mirror/',
      'common/model/',
      'common/records/',
      'core/metadata/src/topics/',
      'server/admin/src/topics/',
      'server/replicas/src/partitions/',
      'test/readers/mirror',
      'test/mirror/',
      'test/support/mirrors.ts',
      'tools/bench/',
    ],
  },
  {
    word: /\bdemot/,
    meaning: 'taking leadership away from a broker or log directory that cannot serve well',
    areas: [
      'apps/cli/src/cluster/',
      'apps/cli/src/commands/broker-',
      'common/model/',
      'core/metadata/src/brokers/',
      'core/metadata/src/records/',
      'kits/scaling/',
      'server/admin/src/cluster/',
      'server/consensus/src/controller/',
      'test/broker/',
      'tools/simulator/src/mutations/',
      'tools/simulator/src/sick-brokers/',
    ],
  },
]

const paths = sourceFiles().map(({ path }) => path.replace(/^packages\//, ''))

it.each(terms)('file names use $word in one sense', ({ word, meaning, areas }) => {
  const named = paths.filter((path) => word.test(path))
  const misplaced = named.filter((path) => !areas.some((area) => path.startsWith(area)))
  expect(misplaced, `the word is reserved for ${meaning}`).toEqual([])
  const unused = areas.filter((area) => !named.some((path) => path.startsWith(area)))
  expect(unused, 'areas without such a file').toEqual([])
})
