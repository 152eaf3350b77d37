import type { FunctionComponent } from 'preact'
import type { IconName } from '../components/icon.tsx'
import { Broker } from './brokers/broker.tsx'
import { Brokers } from './brokers/brokers.tsx'
import { Connectors } from './connectors/connectors.tsx'
import { Flow } from './flow/flow.tsx'
import { Group } from './groups/group.tsx'
import { Groups } from './groups/groups.tsx'
import { Mirrors } from './mirrors/mirrors.tsx'
import { Overview } from './overview/overview.tsx'
import { Queue } from './queues/queue.tsx'
import { Queues } from './queues/queues.tsx'
import { Schemas } from './schemas/schemas.tsx'
import { Subject } from './schemas/subject.tsx'
import { Security } from './security/security.tsx'
import { Sql } from './sql/sql.tsx'
import { FailoverTimeline } from './timeline/timeline.tsx'
import { Topic } from './topics/topic.tsx'
import { Topics } from './topics/topics.tsx'

export interface PageEntry {
  /** The first segment of the URL, and the name of the icon. */
  readonly id: IconName
  readonly title: string
  readonly section: string
  readonly List: FunctionComponent
  /** The page of one item, which is shown for `#/ID/NAME`. */
  readonly Item?: FunctionComponent<{ name: string }>
}

export const pages: readonly PageEntry[] = [
  { id: 'overview', title: 'Overview', section: 'Cluster', List: Overview },
  { id: 'timeline', title: 'Failover timeline', section: 'Cluster', List: FailoverTimeline },
  { id: 'brokers', title: 'Brokers', section: 'Cluster', List: Brokers, Item: Broker },
  { id: 'security', title: 'Security', section: 'Cluster', List: Security },
  { id: 'topics', title: 'Topics', section: 'Data', List: Topics, Item: Topic },
  { id: 'groups', title: 'Consumer groups', section: 'Data', List: Groups, Item: Group },
  { id: 'queues', title: 'Queues', section: 'Data', List: Queues, Item: Queue },
  { id: 'schemas', title: 'Schemas', section: 'Data', List: Schemas, Item: Subject },
  { id: 'flow', title: 'Flow', section: 'Pipelines', List: Flow },
  { id: 'sql', title: 'SQL', section: 'Pipelines', List: Sql },
  { id: 'connectors', title: 'Connectors', section: 'Pipelines', List: Connectors },
  { id: 'mirrors', title: 'Mirrors', section: 'Pipelines', List: Mirrors },
]
