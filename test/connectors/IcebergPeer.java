import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.*;
import java.util.*;
import org.apache.iceberg.*;
import org.apache.iceberg.catalog.TableIdentifier;
import org.apache.iceberg.data.*;
import org.apache.iceberg.data.Record;
import org.apache.iceberg.data.parquet.GenericParquetWriter;
import org.apache.iceberg.exceptions.ValidationException;
import org.apache.iceberg.parquet.Parquet;
import org.apache.iceberg.rest.RESTCatalog;

/** Iceberg's Java library, with the protocol of pyiceberg-peer.py. */
public class IcebergPeer {
  static final ObjectMapper json = new ObjectMapper();
  static RewriteFiles rewrite;

  @SuppressWarnings("unchecked")
  public static void main(String[] args) throws Exception {
    var catalog = new RESTCatalog();
    Map<String, String> properties = json.readValue(args[0], Map.class);
    properties.put("io-impl", "org.apache.iceberg.aws.s3.S3FileIO");
    properties.put("client.region", properties.get("s3.region"));
    properties.put("s3.path-style-access", "true");
    catalog.initialize("test", properties);
    var input = new BufferedReader(new InputStreamReader(System.in));
    for (String line; (line = input.readLine()) != null; ) {
      var call = json.readValue(line, String[].class);
      Object response;
      try {
        response = Map.of("result", run(call[0], catalog.loadTable(TableIdentifier.parse(call[1]))));
      } catch (Exception error) {
        var trace = new StringWriter();
        error.printStackTrace(new PrintWriter(trace));
        response = Map.of("failure", trace.toString());
      }
      System.out.println(json.writeValueAsString(response));
    }
  }

  static Object run(String function, Table table) throws Exception {
    switch (function) {
      case "scan":
        var rows = new ArrayList<Object>();
        try (var records = IcebergGenerics.read(table).build()) {
          for (Record record : records) {
            var row = new HashMap<String, Object>();
            for (var field : table.schema().columns()) row.put(field.name(), record.getField(field.name()));
            rows.add(row);
          }
        }
        return Map.of("rows", rows);
      case "start_compaction":
        startCompaction(table);
        return true;
      case "commit_compaction":
        try {
          rewrite.commit();
          return true;
        } catch (ValidationException conflict) {
          return false;
        }
      case "maintain":
        startCompaction(table);
        rewrite.commit();
        table.expireSnapshots().expireOlderThan(Long.MAX_VALUE).commit();
        return true;
      default:
        throw new IllegalArgumentException(function);
    }
  }

  /** As Spark's rewrite_data_files does, with one file for each partition. */
  static void startCompaction(Table table) throws Exception {
    var start = table.currentSnapshot();
    rewrite = table.newRewrite().validateFromSnapshot(start.snapshotId()).dataSequenceNumber(start.sequenceNumber());
    try (var tasks = table.newScan().planFiles()) {
      for (var task : tasks) rewrite.deleteFile(task.file());
    }
    var writers = new HashMap<PartitionKey, org.apache.iceberg.io.DataWriter<Record>>();
    var key = new PartitionKey(table.spec(), table.schema());
    var wrapper = new InternalRecordWrapper(table.schema().asStruct());
    try (var records = IcebergGenerics.read(table).build()) {
      for (Record record : records) {
        key.partition(wrapper.wrap(record));
        if (!writers.containsKey(key)) {
          var file = table.io().newOutputFile(table.location() + "/data/" + UUID.randomUUID() + ".parquet");
          var builder = Parquet.writeData(file).forTable(table).createWriterFunc(GenericParquetWriter::create);
          writers.put(key.copy(), builder.withPartition(key.copy()).build());
        }
        writers.get(key).write(record);
      }
    }
    for (var writer : writers.values()) {
      writer.close();
      rewrite.addFile(writer.toDataFile());
    }
  }
}
