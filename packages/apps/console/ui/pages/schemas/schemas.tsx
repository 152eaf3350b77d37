import { Search } from '../../components/controls.tsx'
import { Page } from '../../components/layout.tsx'
import { ServiceLoaded, useServiceQuery } from '../../components/service-page.tsx'
import { Badge } from '../../components/status.tsx'
import { type Column, Table } from '../../components/table.tsx'
import { path } from '../../lib/api.ts'
import { matches } from '../../lib/format.ts'
import { useParam } from '../../lib/router.ts'
import { RegisterSchema, type SubjectVersion, schemaTypes } from './register-schema.tsx'

const columns: Column<SubjectVersion>[] = [
  {
    title: 'Subject',
    variant: 'fill',
    sortBy: ({ subject }) => subject,
    cell: ({ subject }) => <a href={path`#/schemas/${subject}`}>{subject}</a>,
  },
  {
    title: 'Format',
    cell: ({ schemaType = 'AVRO' }) => <Badge tone="info">{schemaTypes[schemaType]}</Badge>,
  },
  {
    title: 'Latest version',
    variant: 'number',
    sortBy: ({ version }) => version,
    cell: ({ version }) => version,
  },
  { title: 'Schema id', variant: 'number', sortBy: ({ id }) => id, cell: ({ id }) => id },
]

export function Schemas() {
  const query = useServiceQuery<SubjectVersion[]>('registry', '/schemas?latestOnly=true')
  const filter = useParam('q')
  return (
    <Page
      title="Schemas"
      description="The subjects of the schema registry."
      actions={query.data && <RegisterSchema />}
    >
      <ServiceLoaded service="registry" query={query}>
        {(subjects) => (
          <div class="card">
            <header>
              <Search label="Filter subjects" />
            </header>
            <Table
              label="Subjects"
              columns={columns}
              rows={subjects.filter(({ subject }) => matches(subject, filter))}
              rowKey={({ subject }) => subject}
              empty="No subjects"
            />
          </div>
        )}
      </ServiceLoaded>
    </Page>
  )
}
