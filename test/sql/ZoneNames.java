import java.time.Instant;
import java.time.ZoneId;
import java.time.ZonedDateTime;
import java.time.format.DateTimeFormatter;
import java.util.List;
import java.util.Locale;

/** Prints a zone, a pattern, an instant, its text, and the instant that the text is parsed as. */
public class ZoneNames {
  public static void main(String[] zones) {
    for (String pattern : List.of("yyyy-MM-dd HH:mm z", "yyyy-MM-dd HH:mm zzzz")) {
      // Each formatter builds a tree of all zone names when it first parses.
      var formatter = DateTimeFormatter.ofPattern(pattern, Locale.US);
      for (String zone : zones) {
        for (String time : List.of("2023-01-15T12:00:00Z", "2023-07-15T12:00:00Z")) {
          String text = formatter.format(Instant.parse(time).atZone(ZoneId.of(zone)));
          Instant parsed = ZonedDateTime.parse(text, formatter).toInstant();
          System.out.println(String.join("|", zone, pattern, time, text, parsed.toString()));
        }
      }
    }
  }
}
