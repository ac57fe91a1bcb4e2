package ringlock;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.net.ProtocolException;
import java.nio.ByteBuffer;

/** Drops the rest of a chunk at each position, and prints the line that is read next. */
final class InterruptedChunk {
  private static final String HEAD = "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n";
  private static final String CHUNK = "10\r\n{\"event\":\"one\"}\n\r\n";

  private InterruptedChunk() {}

  public static void main(String[] args) throws ProtocolException {
    for (int length = 0; length <= CHUNK.length(); length++) {
      ResponseReader reader = new ResponseReader();
      ByteBuffer start = UTF_8.encode(HEAD + CHUNK.substring(0, length));
      while (start.hasRemaining()) {
        reader.nextLine(start);
      }
      reader.skipToNextChunk();
      System.out.println(reader.nextLine(UTF_8.encode("5\r\nnext\n\r\n")));
    }
  }
}
