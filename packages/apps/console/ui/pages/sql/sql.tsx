import { useState } from 'preact/hooks'
import { Card, Empty, Page } from '../../components/layout.tsx'
import { ServiceLoaded, useServiceQuery } from '../../components/service-page.tsx'
import { Badge, Notice, State } from '../../components/status.tsx'
import { type Column, Table } from '../../components/table.tsx'
import { formatTimestamp, plural } from '../../lib/format.ts'
import { setParams, useParam } from '../../lib/router.ts'
import { FlowLink } from '../flow/flow-link.tsx'
import { Editor } from './editor.tsx'
import { type Outcome, type QueryNotice, type Row, useStatement } from './use-statement.ts'

interface Source {
  readonly name: string
  readonly type: string
  readonly topic: string
}

interface Query {
  readonly id: string
  readonly state: string
  readonly queryType: string
  readonly watermark?: number | null
  readonly heldBackBy?: {
    readonly source: string
    readonly partition: number
    readonly reason: string
  } | null
  readonly lateRecords?: number
  readonly skippedRecords?: number
  readonly failedExpressions?: number
  readonly missingTasks?: number
  readonly notices?: readonly QueryNotice[]
  readonly error?: string
}

type Catalog = [{ streams: Source[] }, { tables: Source[] }, { queries: Query[] }]

const listing = { ksql: 'SHOW STREAMS; SHOW TABLES; SHOW QUERIES;' }
const maxCellLength = 500

/** Connector configs hold passwords, which must stay out of links and the browser's history. */
const sensitive = /password|secret|token|credential/i

const noResults = (
  <div class="card">
    <Empty icon="sql" title="Results appear here">
      <p>
        Pick a stream or table from the list, or declare one on a topic with{' '}
        <code>CREATE STREAM</code>.
      </p>
    </Empty>
  </div>
)

export function Sql() {
  const catalog = useServiceQuery<Catalog>('sql', '/ksql', listing)
  // A link only fills the editor. It never runs a statement.
  const [text, setText] = useState(useParam('sql'))
  const isFromBeginning = useParam('earliest') !== ''
  const { outcome, run, stop } = useStatement()
  const start = (sql: string) => {
    setParams({ sql: sensitive.test(text) ? '' : text, page: '' })
    void run(sql, isFromBeginning ? { 'auto.offset.reset': 'earliest' } : {})
  }
  return (
    <Page
      title="SQL"
      description="Query streams and tables. A query with EMIT CHANGES runs until you stop it."
    >
      <ServiceLoaded service="sql" query={catalog}>
        {(lists) => (
          <div class="columns with-aside">
            <div class="stack">
              <Editor
                text={text}
                isRunning={outcome?.isRunning === true}
                onEdit={setText}
                onRun={start}
                onStop={stop}
              />
              {outcome ? <Results outcome={outcome} /> : noResults}
            </div>
            <CatalogLists catalog={lists} onPick={setText} />
          </div>
        )}
      </ServiceLoaded>
    </Page>
  )
}

function Results({ outcome }: { outcome: Outcome }) {
  const { isRunning, columns, rows, messages, notices, error } = outcome
  const cellText = (json = '') =>
    (json.startsWith('"') ? JSON.parse(json) : json).slice(0, maxCellLength)
  const tableColumns = columns.map(
    (title, index): Column<Row> => ({
      title,
      variant: /^-?\d/.test(rows[0]?.cells[index] ?? '') ? 'mono number' : 'mono',
      cell: ({ cells }) => cellText(cells[index]),
    }),
  )
  const count = Math.max(rows[0]?.number ?? 0, rows.at(-1)?.number ?? 0)
  const status = (
    <>
      <span class="muted">
        {plural(count, 'row')}
        {count > rows.length && `, the last ${rows.length} shown`}
      </span>
      {isRunning && <State value="live" />}
    </>
  )
  return (
    <>
      {messages.length > 0 && <Notice tone="good">{messages.join('\n')}</Notice>}
      {error && <Notice>{error}</Notice>}
      {notices.map(({ subject, message, isHint }) => (
        <Notice key={subject} tone={isHint ? 'neutral' : 'warn'}>
          {message}
        </Notice>
      ))}
      {(isRunning || columns.length > 0 || (messages.length === 0 && !error)) && (
        <Card title="Results" actions={status}>
          <Table
            label="Results"
            columns={tableColumns}
            rows={rows}
            rowKey={({ number }) => number}
            empty={isRunning ? 'Waiting for rows…' : 'No rows'}
          />
        </Card>
      )}
    </>
  )
}

function Progress(query: Partial<Query>) {
  const { watermark, heldBackBy: input, notices = [] } = query
  const counts = [
    [query.lateRecords, 'late row'],
    [query.skippedRecords, 'skipped row'],
    [query.failedExpressions, 'failed expression'],
    [query.missingTasks, 'missing task'],
  ] as const
  return (
    <div class="query-progress">
      {typeof watermark === 'number' && <small>Watermark {formatTimestamp(watermark)}</small>}
      {input && (
        <small>
          Held back by {input.source} partition {input.partition}: {input.reason}
        </small>
      )}
      {notices.map(
        ({ subject, message, isHint }) =>
          !isHint && (
            <small key={subject} title={message}>
              {message}
            </small>
          ),
      )}
      {counts.map(
        ([count = 0, noun]) =>
          count > 0 && (
            <Badge key={noun} tone="warn">
              {plural(count, noun)}
            </Badge>
          ),
      )}
    </div>
  )
}

function CatalogLists({
  catalog: [{ streams }, { tables }, { queries }],
  onPick,
}: {
  catalog: Catalog
  onPick: (sql: string) => void
}) {
  const persistent = queries.filter(({ queryType }) => queryType === 'PERSISTENT')
  return (
    <div class="stack">
      <Card title="Streams and tables">
        <div class="choices">
          {[...streams, ...tables].map(({ name, type, topic }) => (
            <button
              key={name}
              type="button"
              onClick={() => onPick(`SELECT * FROM \`${name}\` EMIT CHANGES;`)}
            >
              <span>
                {name} <small>{topic}</small>
              </span>
              <Badge tone={type === 'TABLE' ? 'info' : 'neutral'}>{type.toLowerCase()}</Badge>
            </button>
          ))}
        </div>
      </Card>
      <Card title="Persistent queries">
        <div class="choices">
          {persistent.map(({ id, state, error, ...progress }) => (
            <div key={id}>
              <button type="button" onClick={() => onPick(`EXPLAIN ${id};`)}>
                <span>
                  {id} {error && <small title={error}>{error}</small>}
                  <Progress {...progress} />
                </span>
                <State value={state} />
              </button>
              <FlowLink kind="query" name={id} variant="small quiet icon-only" />
            </div>
          ))}
          {persistent.length === 0 && <p class="empty">CREATE … AS SELECT starts one.</p>}
        </div>
      </Card>
    </div>
  )
}
