package onceproof.tables;

import org.apache.spark.SparkConf;
import org.apache.spark.SparkContext;

/**
 * A context that takes closures as they are.
 *
 * For each operator of each query, Spark parses the class file of its closure and serializes it as a trial, which is nearly
 * a tenth of the work of a small verdict. It looks for `return` statements and for references to a Scala shell, and neither
 * Spark's operators nor ours have any. A closure that cannot be serialized still fails, when its job is submitted.
 */
public final class Context extends SparkContext {
    public Context(SparkConf conf) {
        super(conf);
    }

    @Override
    public <F> F clean(F closure, boolean checkSerializable) {
        return closure;
    }
}
