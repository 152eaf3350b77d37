/** Keys for tests, container images and the journal, which operators need not set. */
import type { ConfigKey } from '../config-key.ts'

/** Omitted from the configuration reference, like a key of Kafka's `defineInternal`. */
interface InternalKey extends ConfigKey {
  readonly isInternal: true
}

const int = { type: 'int', effect: 'supported' } as const
const list = { type: 'list', effect: 'supported' } as const

export const internalKeys = [
  {
    name: 'naru.peer.addresses',
    ...list,
    default: '',
    isInternal: true,
    documentation:
      'Overrides the advertised addresses of other brokers, as id@host:port. Intended for tests with proxies and for unusual network topologies.',
  },
  {
    name: 'naru.quorum.await.survivors',
    type: 'boolean',
    effect: 'supported',
    default: 'true',
    isInternal: true,
    documentation:
      'Whether empty voters wait half a second before they form a new cluster, so that a node with the metadata of an earlier quorum can contact them. Disable it only if every node is in `controller.quorum.voters`, as in a test cluster.',
  },
  {
    name: 'naru.default.listeners',
    ...list,
    default: '',
    isInternal: true,
    documentation:
      'For container images. Replaces the default of `listeners`. The variable `KAFKA_ADVERTISED_LISTENERS` sets it to the advertised ports on 0.0.0.0.',
  },
  {
    name: 'naru.log.dir.candidates',
    ...list,
    default: '',
    isInternal: true,
    documentation:
      'For container images. If `log.dirs` is empty, it becomes the last of these directories that holds data, else `log.dir` if that is set, else the first on a mounted volume, else the last. A broker does not start if it would leave a volume at any but the last unused. An empty volume whose path names the data of a broker counts as one more, before the last.',
  },
  {
    name: 'naru.journal.file.bytes',
    ...int,
    default: '16777216',
    min: 1048576,
    isInternal: true,
    documentation: 'Size of the journal files that a log directory starts with.',
  },
  {
    name: 'naru.journal.file.max.bytes',
    ...int,
    default: '67108864',
    min: 1048576,
    isInternal: true,
    documentation: 'Size of the journal files that are added under load.',
  },
  {
    name: 'naru.journal.files.max',
    ...int,
    default: '64',
    min: 3,
    isInternal: true,
    documentation:
      'Maximum journal files per log directory. More than a few are needed only with thousands of active partitions.',
  },
] as const satisfies readonly InternalKey[]
