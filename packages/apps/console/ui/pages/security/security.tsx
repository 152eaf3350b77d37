import { Page, Tabs } from '../../components/layout.tsx'
import { Acls } from './acls.tsx'
import { Users } from './users.tsx'

export function Security() {
  return (
    <Page title="Security" description="Who can log in to the cluster, and what they may do.">
      <Tabs tabs={{ Users: <Users />, ACLs: <Acls /> }} />
    </Page>
  )
}
