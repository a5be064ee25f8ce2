import java.util.Objects;
import java.util.function.BooleanSupplier;

/** Assertions for the Java drivers. */
final class Checks {
    /** Without this, the clients' threads would keep a failed driver running. */
    static void exitOnFailure() {
        Thread.currentThread().setUncaughtExceptionHandler((thread, error) -> {
            error.printStackTrace();
            System.exit(1);
        });
    }

    static void equal(Object actual, Object expected) {
        if (!Objects.equals(actual, expected)) throw new AssertionError("expected " + expected + ", got " + actual);
    }

    static void until(String what, BooleanSupplier condition) throws InterruptedException {
        for (int attempt = 0; !condition.getAsBoolean(); attempt++) {
            if (attempt == 600) throw new AssertionError("timed out: " + what);
            Thread.sleep(100);
        }
    }
}
