import type { ConsoleContext } from '../context.ts'
import type { SessionCookie } from '../http/session-cookie.ts'
import { addClusterRoutes } from './cluster-routes.ts'
import { addGroupRoutes } from './group-routes.ts'
import { addRecordRoutes } from './record-routes.ts'
import { addSecurityRoutes } from './security-routes.ts'
import { addServiceRoutes } from './service-routes.ts'
import { addSessionRoutes } from './session-routes.ts'
import { addTimelineRoutes } from './timeline-routes.ts'
import { addTopicRoutes } from './topic-routes.ts'

export function addApi(context: ConsoleContext, cookie: SessionCookie): void {
  addSessionRoutes(context, cookie)
  addClusterRoutes(context)
  addTimelineRoutes(context)
  addTopicRoutes(context)
  addRecordRoutes(context)
  addGroupRoutes(context)
  addSecurityRoutes(context)
  addServiceRoutes(context)
}
