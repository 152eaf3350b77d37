-- Unpublishes a table in the statement that removes its replica identity. See postgres.md.
-- Run this once as a superuser, with your publication.name in place of dbz_publication.
CREATE SCHEMA naru_guard_dbz_publication;
CREATE FUNCTION naru_guard_dbz_publication.unpublish() RETURNS event_trigger LANGUAGE plpgsql SECURITY DEFINER
  SET search_path = pg_catalog, pg_temp SET standard_conforming_strings = on SET jit = off
  AS $$
  DECLARE unsafe oid[]; member regclass;
  BEGIN
    IF tg_event = 'ddl_command_start' THEN
      unsafe := ARRAY(SELECT c.oid
        FROM regexp_matches(current_query(), '("[^"]+"|\w+)\s+SET\s+UNLOGGED', 'gi') m
        JOIN pg_class c ON relname IN (lower(m[1]), btrim(m[1], '"'))
        WHERE pg_has_role(session_user, relowner, 'MEMBER'));
    ELSIF tg_tag LIKE 'DROP%' OR EXISTS (
      SELECT FROM pg_event_trigger_ddl_commands() JOIN pg_class c ON c.oid = objid
      WHERE relpersistence = 'p' AND (relispartition OR tg_tag = 'ALTER TABLE')) THEN
      unsafe := ARRAY(
    SELECT unnest(c.oid || ARRAY(SELECT relid::oid FROM pg_partition_ancestors(c.oid))) AS oid
    FROM pg_class c LEFT JOIN pg_index ON indrelid = c.oid AND indimmediate AND indisvalid
      AND (relreplident = 'i' AND indisreplident OR relreplident = 'd' AND indisprimary)
    WHERE relkind = 'r' AND relpersistence = 'p' AND c.oid >= 16384
      AND NOT EXISTS (SELECT FROM pg_publication p WHERE pubname = 'dbz_publication' AND NOT pubupdate AND NOT pubdelete)
      AND (relreplident <> 'f' AND indrelid IS NULL
        OR current_setting('server_version_num')::int >= 180000 AND EXISTS (
          SELECT FROM pg_attribute WHERE attrelid = c.oid AND attnum > 0 AND NOT attisdropped
            AND attgenerated <> '' AND (relreplident = 'f' OR attnum = ANY (indkey))
            AND NOT EXISTS (SELECT FROM pg_publication p WHERE pubname = 'dbz_publication' AND to_jsonb(p) ->> 'pubgencols' = attgenerated::text))));
    END IF;
    FOR member IN SELECT prrelid FROM pg_publication_rel JOIN pg_publication p ON p.oid = prpubid
      WHERE pubname = 'dbz_publication' AND prrelid = ANY (unsafe)
    LOOP
      EXECUTE format('ALTER PUBLICATION "dbz_publication" DROP TABLE ONLY %s', member);
    END LOOP;
  EXCEPTION WHEN OTHERS THEN
    RAISE WARNING 'Cannot remove a table from publication dbz_publication: %', SQLERRM;
  END$$;
CREATE EVENT TRIGGER naru_guard_dbz_publication_start ON ddl_command_start
  WHEN TAG IN ('ALTER TABLE')
  EXECUTE FUNCTION naru_guard_dbz_publication.unpublish();
ALTER EVENT TRIGGER naru_guard_dbz_publication_start ENABLE ALWAYS;
CREATE EVENT TRIGGER naru_guard_dbz_publication_end ON ddl_command_end
  WHEN TAG IN ('ALTER TABLE', 'CREATE TABLE', 'DROP INDEX', 'DROP TYPE', 'DROP DOMAIN', 'DROP COLLATION', 'DROP EXTENSION', 'DROP FUNCTION', 'DROP SCHEMA')
  EXECUTE FUNCTION naru_guard_dbz_publication.unpublish();
ALTER EVENT TRIGGER naru_guard_dbz_publication_end ENABLE ALWAYS;
