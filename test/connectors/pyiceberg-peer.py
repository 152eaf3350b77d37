"""PyIceberg as an independent reader and writer. Each input line is a JSON list: a function and its arguments."""
import json
import sys
import traceback
import uuid
import warnings

import pyarrow as pa
import pyarrow.parquet as pq
from pyiceberg import manifest as m
from pyiceberg.catalog.rest import RestCatalog
from pyiceberg.exceptions import NoSuchNamespaceError, NoSuchTableError
from pyiceberg.expressions import EqualTo, GreaterThan, IsNull, LessThan
from pyiceberg.schema import Schema
from pyiceberg.table.refs import SnapshotRefType
from pyiceberg.table.snapshots import Operation, Snapshot, Summary
from pyiceberg.table.update import AddSnapshotUpdate, SetSnapshotRefUpdate
from pyiceberg.transforms import parse_transform
from pyiceberg.typedef import Record

catalog = RestCatalog("test", **json.loads(sys.argv[1]))


def create(name, fields, properties={}):
    catalog.create_namespace_if_not_exists(name.split(".")[0])
    catalog.create_table(name, Schema.model_validate({"type": "struct", "fields": fields}), properties=properties)


def partition_by(name, column, transform):
    with catalog.load_table(name).update_spec() as update:
        update.add_field(column, parse_transform(transform))


def append(name, rows):
    table = catalog.load_table(name)
    table.append(pa.Table.from_pylist(rows, schema=table.schema().as_arrow()))


def write_parquet(table, data):
    path = f"{table.location()}/data/{uuid.uuid4()}.parquet"
    with table.io.new_output(path).create() as output:
        pq.write_table(data, output)
    return path


def add_file(name, rows):
    """Imports a file without field ids, which gives the table a name mapping."""
    table = catalog.load_table(name)
    table.add_files([write_parquet(table, pa.Table.from_pylist(rows))])


def delete(name, row_filter):
    catalog.load_table(name).delete(row_filter)


def maintain(name):
    """Rewrites all rows, and expires the earlier snapshots."""
    table = catalog.load_table(name)
    table.overwrite(table.scan().to_arrow())
    earlier = [each.snapshot_id for each in table.snapshots() if each != table.current_snapshot()]
    table.maintenance.expire_snapshots().by_ids(earlier).commit()


class DeleteManifestWriter(m.ManifestWriterV2):
    def content(self):
        return m.ManifestContent.DELETES

    @property
    def _meta(self):
        return {**super()._meta, "content": "deletes"}


def delete_first_row(name, row_filter):
    """Commits a position delete file for an unpartitioned file. PyIceberg has no API for that."""
    table = catalog.load_table(name)
    (task,) = table.scan(row_filter).plan_files()
    path = write_parquet(table, pa.table({"file_path": [task.file.file_path], "pos": [0]}))
    file = m.DataFile.from_args(
        content=m.DataFileContent.POSITION_DELETES, file_path=path, file_format=m.FileFormat.PARQUET,
        partition=Record(), record_count=1, file_size_in_bytes=len(table.io.new_input(path)))
    parent, sequence = table.current_snapshot(), table.metadata.next_sequence_number()
    snapshot_id = table.metadata.new_snapshot_id()
    output = lambda file_name: table.io.new_output(f"{table.location()}/metadata/{file_name}.avro")
    with DeleteManifestWriter(table.spec(), table.schema(), output(f"{uuid.uuid4()}-m0"), snapshot_id, "deflate") as writer:
        writer.add(m.ManifestEntry.from_args(status=m.ManifestEntryStatus.ADDED, snapshot_id=snapshot_id, data_file=file))
    manifest_list = output(f"snap-{snapshot_id}-0-{uuid.uuid4()}")
    with m.write_manifest_list(2, manifest_list, snapshot_id, parent.snapshot_id, sequence, "zstandard") as manifests:
        manifests.add_manifests([writer.to_manifest_file(), *parent.manifests(table.io)])
    snapshot = Snapshot(
        snapshot_id=snapshot_id, parent_snapshot_id=parent.snapshot_id, sequence_number=sequence,
        manifest_list=manifest_list.location, summary=Summary(Operation.DELETE))
    ref = SetSnapshotRefUpdate(ref_name="main", type=SnapshotRefType.BRANCH, snapshot_id=snapshot_id)
    catalog.commit_table(table, (), (AddSnapshotUpdate(snapshot=snapshot), ref))


def scan(name, row_filter="true"):
    planned = catalog.load_table(name).scan(row_filter)
    return {"rows": planned.to_arrow().to_pylist(), "files": len(list(planned.plan_files()))}


def text_of(scalar):
    """A time is `@` and its microseconds, because Python's years end at 9999."""
    if not scalar.is_valid:
        return None
    if pa.types.is_temporal(scalar.type):
        return f"@{scalar.value * (86_400_000_000 if pa.types.is_date(scalar.type) else 1)}"
    if isinstance(scalar, pa.ListScalar):
        return json.dumps([text_of(item) for item in scalar.values])
    value = scalar.as_py()
    if isinstance(value, bytes):
        return "\\x" + value.hex()
    return json.dumps(value) if isinstance(value, bool) else str(value)


def array_of(text, arrow_type):
    """The inverse of `text_of`, as an array of one value."""
    if text is None:
        return pa.nulls(1, arrow_type)
    if pa.types.is_temporal(arrow_type):
        return pa.array([int(text[1:]) // (86_400_000_000 if pa.types.is_date(arrow_type) else 1)], arrow_type)
    if pa.types.is_list(arrow_type) or pa.types.is_large_list(arrow_type):
        items = [array_of(item, arrow_type.value_type)[0] for item in json.loads(text)]
        return pa.array([items], arrow_type)
    if pa.types.is_binary(arrow_type) or pa.types.is_large_binary(arrow_type):
        return pa.array([bytes.fromhex(text[2:])], arrow_type)
    return pa.array([text]).cast(arrow_type)


def read_text(name):
    try:
        table = catalog.load_table(name)
    except (NoSuchNamespaceError, NoSuchTableError):
        return None
    data = table.scan().to_arrow()
    rows = [[[column, text_of(data[column][at])] for column in data.column_names] for at in range(len(data))]
    return {"columns": data.column_names, "key": list(table.schema().identifier_field_names()), "rows": rows}


def edit(name, edits, key):
    """Applies the `Edit`s of differential/store.ts, and rewrites the table."""
    table = catalog.load_table(name)
    data = table.scan().to_arrow()
    rows = {text_of(data["n"][at]): data.slice(at, 1) for at in range(len(data))}
    for each in edits:
        if each["op"] == "delete":
            del rows[each["n"]]
            continue
        at = data.schema.get_field_index(each["column"])
        field = data.schema.field(at)
        try:
            row = rows[each["n"]].set_column(at, field, array_of(each["value"], field.type))
        except (TypeError, ValueError, pa.ArrowException):
            continue
        others = [other for n, other in rows.items() if each["op"] == "duplicate" or n != each["n"]]
        key_of = lambda it: [text_of(it[column][0]) for column in key]
        if (field.nullable or each["value"] is not None) and key_of(row) not in map(key_of, others):
            rows[each["n"] + ("+" if each["op"] == "duplicate" else "")] = row
    # PyIceberg computes bounds as Python's dates, which cannot hold PostgreSQL's infinities.
    table.metadata.properties["write.metadata.metrics.default"] = "counts"
    with warnings.catch_warnings(action="ignore"):
        table.overwrite(pa.concat_tables([data.slice(0, 0), *rows.values()]).combine_chunks())


def history(name):
    """Reads the manifests of every snapshot, and so fails if one was deleted."""
    table = catalog.load_table(name)
    return [
        {
            "sequence": snapshot.sequence_number,
            "connector": snapshot.summary["naru.connector"],
            "filesPerManifest": [len(each.fetch_manifest_entry(table.io)) for each in snapshot.manifests(table.io)],
        }
        for snapshot in table.snapshots()
    ]


def check_pruning(name, columns):
    """Compares the files that filters keep with the files that have matching rows. The table has one row per file."""
    table = catalog.load_table(name)
    paths = [task.file.file_path for task in table.scan().plan_files()]
    rows = {path: pq.read_table(table.io.new_input(path).open()).to_pylist()[0] for path in paths}
    wrong = []
    for column in columns:
        values = {path: row[column] for path, row in rows.items()}
        cases = [(IsNull(column), lambda value: value is None)]
        for bound in {value for value in values.values() if value is not None}:
            cases.append((EqualTo(column, bound), lambda value, bound=bound: value == bound))
            cases.append((LessThan(column, bound), lambda value, bound=bound: value is not None and value < bound))
            cases.append((GreaterThan(column, bound), lambda value, bound=bound: value is not None and value > bound))
        for row_filter, matches in cases:
            kept = {task.file.file_path for task in table.scan(row_filter).plan_files()}
            if kept != {path for path, value in values.items() if matches(value)}:
                wrong.append(str(row_filter))
    return wrong


for line in sys.stdin:
    function, *arguments = json.loads(line)
    try:
        response = {"result": globals()[function](*arguments)}
    except Exception:
        response = {"failure": traceback.format_exc()}
    text = lambda value: value.hex() if isinstance(value, bytes) else str(value)
    print(json.dumps(response, default=text), flush=True)
