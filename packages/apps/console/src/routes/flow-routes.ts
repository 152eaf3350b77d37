import { Type } from '@naru/service-kit'
import { type ConsoleContext, requires } from '../context.ts'
import { buildGraph } from '../flow/graph.ts'
import type { FlowSources } from '../flow/sources.ts'
import { viewOf } from '../flow/view.ts'
import type { Flow } from '../flow-types.ts'

const querystring = Type.Object({
  focus: Type.Optional(Type.String()),
  search: Type.Optional(Type.String()),
  internal: Type.Optional(Type.Boolean()),
})

export function addFlowRoutes({ app }: ConsoleContext, sources: FlowSources): void {
  app.get(
    '/api/flow',
    { config: requires.user, schema: { querystring } },
    async ({ caller, query: { focus, search, internal: showsInternal } }): Promise<Flow> => {
      const { absent, unexaminedGroups, ...facts } = await sources.read(caller)
      const view = viewOf(buildGraph(facts), { focus, search, showsInternal })
      return { ...view, absent, unexaminedGroups }
    },
  )
}
