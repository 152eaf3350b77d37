/** The ACLs of the estate's users. The workers' are those of docs/reference/services/mirror.md. */
import type { Acl, AclOperation } from '@naru/client'
import { allow } from '../../support/acl-broker.ts'

/** A name that ends with `*` is a prefix. */
function grants(user: string, type: Acl['resourceType'], operation: AclOperation, names: string[]) {
  return names.map((name): Acl => {
    const isPrefix = /.\*$/.test(name)
    const acl = allow(user, operation, type, isPrefix ? name.slice(0, -1) : name)
    return isPrefix ? { ...acl, patternType: 'PREFIXED' } : acl
  })
}

export const applicationAcls = (user: string) => [
  ...grants(user, 'TOPIC', 'READ', ['orders', 'accounts']),
  ...grants(user, 'TOPIC', 'WRITE', ['orders', 'accounts']),
  ...grants(user, 'TOPIC', 'DESCRIBE_CONFIGS', ['orders']),
  ...grants(user, 'TOPIC', 'ALL', ['order-*', 'totals-*', 'revenue-*']),
  ...grants(user, 'GROUP', 'READ', ['*']),
  ...grants(user, 'TRANSACTIONAL_ID', 'WRITE', ['shop', 'totals*', 'revenue*']),
]

/** What a worker needs on its source. */
export const readerAcls = (user: string, topics = ['*'], groups = ['*']) => [
  ...grants(user, 'TOPIC', 'READ', topics),
  ...grants(user, 'TOPIC', 'DESCRIBE_CONFIGS', topics),
  ...grants(user, 'GROUP', 'DESCRIBE', groups),
]

/** For ACLs, quotas and group configs. */
export const optionalReaderAcls = (user: string) => [
  allow(user, 'DESCRIBE', 'CLUSTER'),
  allow(user, 'DESCRIBE_CONFIGS', 'CLUSTER'),
  ...grants(user, 'GROUP', 'DESCRIBE_CONFIGS', ['*']),
]

/** What a worker needs on its target. */
export const writerAcls = (user: string) => [
  ...grants(user, 'TOPIC', 'ALL', [
    'order*',
    'accounts',
    'logs',
    'totals-*',
    'revenue-*',
    '_mirror-*',
  ]),
  ...grants(user, 'GROUP', 'READ', [
    'billing',
    'shipping',
    'archive',
    'audit',
    'totals',
    'revenue',
  ]),
  ...grants(user, 'GROUP', 'READ', ['naru-mirror']),
  ...grants(user, 'TRANSACTIONAL_ID', 'WRITE', ['naru-*']),
]

/** For the mode `preserve`, with ACLs, quotas and group configs. */
export const standbyWriterAcls = (user: string) => [
  allow(user, 'ALTER', 'CLUSTER'),
  allow(user, 'ALTER_CONFIGS', 'CLUSTER'),
  ...grants(user, 'GROUP', 'ALTER_CONFIGS', ['*']),
]
