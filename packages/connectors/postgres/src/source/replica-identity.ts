/**
 * PostgreSQL rejects every UPDATE and DELETE of a published table that has no replica identity.
 * This module defines that condition, and enforces it inside the server.
 */
import pg from 'pg'
import type { SourceContext } from './source-config.ts'

/**
 * Returns a query of the OIDs of the tables that a publication must not have: those without an
 * identity, and the partitioned tables above them. Since PostgreSQL 18, an identity does not count
 * if it has a generated column that is not published. The query locks no table.
 * @param scope A condition that limits the tables `c` to examine.
 */
export function withoutIdentityQuery(publication: string, scope = 'c.oid >= 16384'): string {
  const named = `SELECT FROM pg_publication p WHERE pubname = ${pg.escapeLiteral(publication)}`
  return `
    SELECT unnest(c.oid || ARRAY(SELECT relid::oid FROM pg_partition_ancestors(c.oid))) AS oid
    FROM pg_class c LEFT JOIN pg_index ON indrelid = c.oid AND indimmediate AND indisvalid
      AND (relreplident = 'i' AND indisreplident OR relreplident = 'd' AND indisprimary)
    WHERE relkind = 'r' AND relpersistence = 'p' AND ${scope}
      AND NOT EXISTS (${named} AND NOT pubupdate AND NOT pubdelete)
      AND (relreplident <> 'f' AND indrelid IS NULL
        OR current_setting('server_version_num')::int >= 180000 AND EXISTS (
          SELECT FROM pg_attribute WHERE attrelid = c.oid AND attnum > 0 AND NOT attisdropped
            AND attgenerated <> '' AND (relreplident = 'f' OR attnum = ANY (indkey))
            AND NOT EXISTS (${named} AND to_jsonb(p) ->> 'pubgencols' = attgenerated::text)))`
}

/** With CASCADE, dropping one of these objects can drop a key column. */
const dropTags = ['INDEX', 'TYPE', 'DOMAIN', 'COLLATION', 'EXTENSION', 'FUNCTION', 'SCHEMA']

/**
 * PostgreSQL also rejects SET UNLOGGED for a published table. Before a statement runs, only its
 * text names the table. A wrong match costs a reload, and only the table's owner can cause one.
 */
const guardBody = (publication: string) => `
  DECLARE unsafe oid[]; member regclass;
  BEGIN
    IF tg_event = 'ddl_command_start' THEN
      unsafe := ARRAY(SELECT c.oid
        FROM regexp_matches(current_query(), '("[^"]+"|\\w+)\\s+SET\\s+UNLOGGED', 'gi') m
        JOIN pg_class c ON relname IN (lower(m[1]), btrim(m[1], '"'))
        WHERE pg_has_role(session_user, relowner, 'MEMBER'));
    ELSIF tg_tag LIKE 'DROP%' OR EXISTS (
      SELECT FROM pg_event_trigger_ddl_commands() JOIN pg_class c ON c.oid = objid
      WHERE relpersistence = 'p' AND (relispartition OR tg_tag = 'ALTER TABLE')) THEN
      unsafe := ARRAY(${withoutIdentityQuery(publication)});
    END IF;
    FOR member IN SELECT prrelid FROM pg_publication_rel JOIN pg_publication p ON p.oid = prpubid
      WHERE pubname = '${publication}' AND prrelid = ANY (unsafe)
    LOOP
      EXECUTE format('ALTER PUBLICATION "${publication}" DROP TABLE ONLY %s', member);
    END LOOP;
  EXCEPTION WHEN OTHERS THEN
    RAISE WARNING 'Cannot remove a table from publication ${publication}: %', SQLERRM;
  END`

const guardSchema = (publication: string) => `naru_guard_${publication}`.slice(0, 57)

/** Returns a query that has a row if the guard of a publication is installed and enabled. */
export const activeGuardQuery = (publication: string) => `SELECT FROM pg_event_trigger
  WHERE evtname = lower('${guardSchema(publication)}_end') AND evtenabled IN ('O', 'A')`

/**
 * The function runs with the privileges of its creator, so its schema must be a new one: the owner
 * of an existing schema could replace it. The reference has these statements for an administrator.
 */
export function guardStatements(publication: string): string {
  const schema = guardSchema(publication)
  const trigger = (event: string, tags: readonly string[]) => `
    CREATE EVENT TRIGGER ${schema}_${event} ON ddl_command_${event}
      WHEN TAG IN (${tags.map(pg.escapeLiteral).join(', ')})
      EXECUTE FUNCTION ${schema}.unpublish();
    ALTER EVENT TRIGGER ${schema}_${event} ENABLE ALWAYS;`
  return `CREATE SCHEMA ${schema};
    CREATE FUNCTION ${schema}.unpublish() RETURNS event_trigger LANGUAGE plpgsql SECURITY DEFINER
      SET search_path = pg_catalog, pg_temp SET standard_conforming_strings = on SET jit = off
      AS $$${guardBody(publication)}$$;
    ${trigger('start', ['ALTER TABLE'])}
    ${trigger('end', ['ALTER TABLE', 'CREATE TABLE', ...dropTags.map((it) => `DROP ${it}`)])}`
}

/**
 * Installs event triggers that unpublish a table in the statement that removes its identity. A
 * migration may drop a primary key and update the table in one transaction, which no other session
 * can see in time. Event triggers take a superuser. Without them, the task unpublishes the table at
 * its next reading of the catalog.
 */
export async function installGuard(
  { config, logger }: SourceContext,
  client: pg.Client,
): Promise<void> {
  const publication = config['publication.name']
  const installed = 'SELECT FROM pg_event_trigger WHERE evtname = $1'
  if ((await client.query(installed, [`${guardSchema(publication)}_end`])).rowCount !== 0) return
  try {
    // The statements of one query form a transaction.
    await client.query(guardStatements(publication))
  } catch (error) {
    if (!(error instanceof pg.DatabaseError)) throw error
    logger.warn('publication-not-guarded', { publication, reason: error.message })
  }
}
