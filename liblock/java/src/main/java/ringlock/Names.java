package ringlock;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.CharBuffer;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;

/** Checks names and makes labels, in any thread. */
final class Names {
  static final int NAME_BYTES_MAX = 255;
  static final int LOCKSPACE_BYTES_MAX = 64;
  static final int LABEL_BYTES_MAX = 64;

  private Names() {}

  static int bytes(String text) {
    return text.getBytes(StandardCharsets.UTF_8).length;
  }

  /** Removes the blanks, line ends and byte order marks that a file leaves around a setting. */
  static String trim(String text) {
    return text.replaceAll("^[\\s\\uFEFF]+|[\\s\\uFEFF]+$", "").strip();
  }

  static void check(String what, String text, int bytesMax) {
    if (text.isEmpty()
        || bytes(text) > bytesMax
        || text.chars().anyMatch(Character::isISOControl)
        || !StandardCharsets.UTF_8.newEncoder().canEncode(text)) {
      throw new RinglockException(
          "invalid",
          what
              + " must have 1 to "
              + bytesMax
              + " bytes of valid UTF-8 without control characters");
    }
  }

  /** Returns the host name, the main class, jar or source file, and the process id. */
  static String defaultLabel() {
    String[] words = System.getProperty("sun.java.command", "java").split(" ", 3);
    String command = words[0].endsWith(".SourceLauncher") && words.length > 1 ? words[1] : words[0];
    String program = command.replaceFirst("\\.jar$", "").replaceFirst(".*[/\\\\]", "");
    if (!command.endsWith(".jar") && !command.endsWith(".java")) {
      program = program.substring(program.lastIndexOf('.') + 1);
    }
    String pid = " " + ProcessHandle.current().pid();
    return cut(hostName() + " " + program, LABEL_BYTES_MAX - pid.length()) + pid;
  }

  /** Replaces control characters, and shortens the text without splitting a character. */
  static String cut(String text, int bytesMax) {
    CharBuffer characters = CharBuffer.wrap(text.replaceAll("[\\p{Cc}\\p{Cf}\\p{Cs}]", "?"));
    StandardCharsets.UTF_8.newEncoder().encode(characters, ByteBuffer.allocate(bytesMax), true);
    return characters.flip().toString();
  }

  // InetAddress.getLocalHost would wait for a name server.
  private static String hostName() {
    try {
      return Files.readString(Path.of("/proc/sys/kernel/hostname")).strip();
    } catch (IOException e) {
      Map<String, String> variables = System.getenv();
      return variables.getOrDefault("HOSTNAME", variables.getOrDefault("COMPUTERNAME", "unknown"));
    }
  }
}
