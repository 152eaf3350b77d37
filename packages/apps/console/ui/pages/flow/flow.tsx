import type { Flow as Response, SourceName } from '../../../src/flow-types.ts'
import { Button, InternalToggle, Search } from '../../components/controls.tsx'
import { Empty, Page } from '../../components/layout.tsx'
import { Loaded, Notice } from '../../components/status.tsx'
import { path } from '../../lib/api.ts'
import { formatCount, formatList, plural } from '../../lib/format.ts'
import { useQuery } from '../../lib/query.ts'
import { setParams, useParam } from '../../lib/router.ts'
import { Diagram } from './diagram.tsx'

const sources: Readonly<Record<SourceName, { readonly title: string; readonly nodes: string }>> = {
  connect: { title: 'Connect', nodes: 'connectors' },
  sql: { title: 'The SQL server', nodes: 'queries' },
  mirror: { title: 'The mirror worker', nodes: 'mirrors' },
  groups: { title: 'A group coordinator', nodes: 'groups and their lag' },
}

export function Flow() {
  const [focus, search] = [useParam('focus'), useParam('q')]
  const isInternal = useParam('internal') !== ''
  const url = path`/flow?focus=${focus}&search=${search}&internal=${String(isInternal)}`
  const query = useQuery<Response>(url)
  const focusHref = (id: string) => path`#/flow?focus=${id}` + (isInternal ? '&internal=1' : '')
  return (
    <Page
      title="Flow"
      description="Where records come from and where they go, with each topic's records per second and each reader's lag."
    >
      {query.data && <Faults flow={query.data} />}
      <div class="card flow">
        <header>
          <div class="cluster">
            <Search label="Search the flow" />
            {focus && <FocusButton id={focus} />}
          </div>
          <InternalToggle />
        </header>
        <Loaded query={query}>
          {(flow) => (
            <>
              {flow.nodes.length > 0 ? (
                <Diagram key={url} view={flow} focusHref={focusHref} />
              ) : (
                <Nothing flow={flow} isSelection={focus + search !== ''} />
              )}
              <Omissions flow={flow} />
            </>
          )}
        </Loaded>
      </div>
    </Page>
  )
}

function FocusButton({ id }: { id: string }) {
  const name = id.slice(id.indexOf(':') + 1)
  const label = `Focus: ${id.startsWith('bundle:') ? `topics like ${name}` : name}`
  const clear = () => setParams({ focus: '' })
  return (
    <Button
      label={label}
      description={`${label}. Show everything`}
      icon="close"
      variant="chip"
      onClick={clear}
    />
  )
}

function Nothing({ flow, isSelection }: { flow: Response; isSelection: boolean }) {
  if (flow.absent.some(({ reason }) => reason === 'pending'))
    return <Empty icon="flow" title="Reading the flow…" />
  if (isSelection) return <Empty icon="search" title="Nothing that you may see matches" />
  return (
    <Empty icon="flow" title="No flow yet">
      <p>A topic appears here when a connector, a query, a mirror or a group uses it.</p>
    </Empty>
  )
}

function Faults({ flow: { absent, unexaminedGroups } }: { flow: Response }) {
  const lines = absent.flatMap(({ source, reason }) => {
    const { title, nodes } = sources[source]
    return reason === 'unavailable' ? `${title} is unavailable, so ${nodes} are missing.` : []
  })
  if (unexaminedGroups > 0)
    lines.push(`${plural(unexaminedGroups, 'group')} could not be examined.`)
  return lines.length === 0 ? null : <Notice tone="warn">{lines.join('\n')}</Notice>
}

/** What the drawing leaves out, through no fault. */
function Omissions({ flow: { nodes, omitted, unconnected, absent } }: { flow: Response }) {
  const lacking = (cause: string) =>
    formatList(
      absent.flatMap(({ source, reason }) => (reason === cause ? sources[source].nodes : [])),
    )
  const lone = Object.entries({ topic: unconnected.topics, group: unconnected.groups })
    .filter(([, count]) => count > 0)
    .map(([noun, count]) => plural(count, `unconnected ${noun}`))
  const total = formatCount(nodes.length + omitted)
  const notes = [
    lone.length > 0 && `Not drawn: ${formatList(lone)}.`,
    lacking('forbidden') && `Your permissions do not cover ${lacking('forbidden')}.`,
    lacking('pending') && `Waiting for ${lacking('pending')}…`,
  ]
  return (
    <footer class="status-bar">
      <span role="status">
        {omitted > 0 && (
          <strong>{`Showing ${nodes.length} of ${total} nodes: search for the others. `}</strong>
        )}
        {notes.filter(Boolean).join(' ')}
      </span>
      <ul class="flow-legend" aria-label="Legend">
        <li class="moving">Moving</li>
        <li class="idle">Idle</li>
        <li class="stalled">Not being read</li>
        <li class="idle dashed">Dead letters</li>
      </ul>
    </footer>
  )
}
