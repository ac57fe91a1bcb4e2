package ringlock;

import java.io.ByteArrayOutputStream;
import java.net.ProtocolException;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.Locale;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** Decodes one response of HTTP/1.1, and splits its body into lines. */
final class ResponseReader {
  // The longest valid line of a body is the result of a large barrier.
  private static final int LINE_BYTES_MAX = 16 << 20;

  // This limits the headers, and what stands between two chunks.
  private static final int FRAMING_BYTES_MAX = 64 << 10;

  private static final Pattern STATUS_LINE = Pattern.compile("HTTP/1\\.([01]) (\\d{3})( .*)?");
  private static final long UNTIL_CLOSED = Long.MAX_VALUE;

  private enum Part {
    STATUS,
    HEADERS,
    CHUNK_SIZE,
    CONTENT,
    TRAILERS,
    END
  }

  private final ByteArrayOutputStream line = new ByteArrayOutputStream();
  private final StringBuilder framing = new StringBuilder();
  private Part part = Part.STATUS;
  private int framingBytes;
  private int status;
  private boolean chunked;
  private boolean reusable;
  private long contentLeft;

  /** Returns 0 until the status line has been read. */
  int status() {
    return status;
  }

  boolean hasEnded() {
    return part == Part.END;
  }

  boolean leavesConnectionReusable() {
    return hasEnded() && reusable;
  }

  /** Consumes bytes up to the end of the next line of the body, and returns that line or null. */
  String nextLine(ByteBuffer bytes) throws ProtocolException {
    while (bytes.hasRemaining() && !hasEnded()) {
      byte next = bytes.get();
      if (part != Part.CONTENT) {
        addFraming((char) (next & 0xff));
      } else if (addContent(next)) {
        return takeLine();
      }
    }
    return hasEnded() && line.size() > 0 ? takeLine() : null;
  }

  /** The server has closed the connection, which ends only a body without a length. */
  void onDisconnected() throws ProtocolException {
    if (part != Part.CONTENT || contentLeft != UNTIL_CLOSED) {
      throw new ProtocolException("the connection was closed before the end of the response");
    }
    part = Part.END;
    reusable = false;
  }

  /** Returns whether the byte ends a line that is not empty. */
  private boolean addContent(byte next) throws ProtocolException {
    if (contentLeft != UNTIL_CLOSED && --contentLeft == 0) {
      part = chunked ? Part.CHUNK_SIZE : Part.END;
      framingBytes = 0;
    }
    if (next == '\n') {
      return line.size() > 0;
    }
    if (line.size() == LINE_BYTES_MAX) {
      throw new ProtocolException("a line of the response is too long");
    }
    line.write(next);
    return false;
  }

  private String takeLine() {
    String text = line.toString(StandardCharsets.UTF_8);
    line.reset();
    return text;
  }

  private void addFraming(char next) throws ProtocolException {
    if (++framingBytes > FRAMING_BYTES_MAX) {
      throw new ProtocolException("the headers of the response are too long");
    }
    if (next != '\n') {
      framing.append(next);
      return;
    }
    String text = framing.toString().strip();
    framing.setLength(0);
    if (part == Part.STATUS) {
      onStatusLine(text);
    } else if (part == Part.HEADERS && text.isEmpty()) {
      onEndOfHeaders();
    } else if (part == Part.HEADERS) {
      onHeader(text.toLowerCase(Locale.ROOT).split(":", 2));
    } else if (part == Part.CHUNK_SIZE && !text.isEmpty()) {
      contentLeft = length(text.split(";", 2)[0], 16);
      part = contentLeft == 0 ? Part.TRAILERS : Part.CONTENT;
    } else if (part == Part.TRAILERS && text.isEmpty()) {
      part = Part.END;
    }
  }

  private void onStatusLine(String text) throws ProtocolException {
    Matcher match = STATUS_LINE.matcher(text);
    if (!match.matches()) {
      throw new ProtocolException("the response is not HTTP/1.1; check the URL");
    }
    status = Integer.parseInt(match.group(2));
    reusable = match.group(1).equals("1");
    chunked = false;
    contentLeft = UNTIL_CLOSED;
    part = Part.HEADERS;
  }

  private void onHeader(String[] field) throws ProtocolException {
    String value = field[field.length - 1].strip();
    if (field[0].equals("content-length")) {
      contentLeft = length(value, 10);
    } else if (field[0].equals("transfer-encoding")) {
      chunked = value.endsWith("chunked");
    } else if (field[0].equals("connection") && value.contains("close")) {
      reusable = false;
    }
  }

  private void onEndOfHeaders() {
    if (status < 200) {
      part = Part.STATUS;
    } else if (status == 204 || status == 304 || contentLeft == 0 && !chunked) {
      part = Part.END;
    } else {
      part = chunked ? Part.CHUNK_SIZE : Part.CONTENT;
    }
  }

  private static long length(String text, int radix) throws ProtocolException {
    try {
      return Integer.toUnsignedLong(Integer.parseUnsignedInt(text.strip(), radix));
    } catch (NumberFormatException e) {
      throw new ProtocolException("the response has an invalid length");
    }
  }
}
