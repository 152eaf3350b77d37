import type { ConsoleContext } from '../context.ts'
import { FlowSources } from '../flow/sources.ts'
import type { Logins } from '../login/logins.ts'
import { addClusterRoutes } from './cluster-routes.ts'
import { addFlowRoutes } from './flow-routes.ts'
import { addGroupRoutes } from './group-routes.ts'
import { addPartitionRoutes } from './partition-routes.ts'
import { addRecordRoutes } from './record-routes.ts'
import { addSampleTrafficRoutes } from './sample-traffic-routes.ts'
import { addSecurityRoutes } from './security-routes.ts'
import { addServiceRoutes } from './service-routes.ts'
import { addSessionRoutes } from './session-routes.ts'
import { addTimelineRoutes } from './timeline-routes.ts'
import { addTopicRoutes } from './topic-routes.ts'
import { addTrendRoutes } from './trend-routes.ts'

export function addApi(context: ConsoleContext, logins: Logins): void {
  const sources = new FlowSources(context)
  addSessionRoutes(context, logins)
  addClusterRoutes(context)
  addTrendRoutes(context)
  addTimelineRoutes(context)
  addTopicRoutes(context, sources)
  addPartitionRoutes(context)
  addRecordRoutes(context)
  addGroupRoutes(context, sources)
  addFlowRoutes(context, sources)
  addSampleTrafficRoutes(context)
  addSecurityRoutes(context)
  addServiceRoutes(context)
}
